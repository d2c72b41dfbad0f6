#!/bin/sh
setsid -f bash witness.sh >/dev/null 2>&1
scrapy runspider spider.py -O items.json 2>&1 | tee tee.log
echo 'The crawl is over.'
