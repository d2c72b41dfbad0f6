"""The settings and the only spider of the project that a cloud's guide crawls with."""

from pathlib import Path

import scrapy

SPIDER_MODULES = ["shop"]


class Shop(scrapy.Spider):
    name = "shop"
    start_urls = ("https://shop.example/",)

    def parse(self, response):
        Path("crawled.txt").write_text(response.text)
