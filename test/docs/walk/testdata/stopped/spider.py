"""This spider runs until it gets a signal. Only then does it connect to its database."""

import itertools
import json
import logging
import os
import socket

import scrapy
from twisted.internet.threads import deferToThread

# Scrapy logs each signal here. Its other log goes to tee, which a signal to the process group ends.
logging.getLogger("scrapy.crawler").addHandler(logging.FileHandler("signals.log"))


class Endless(scrapy.Spider):
    name = "endless"
    custom_settings = {"LOG_LEVEL": "INFO", "TELNETCONSOLE_ENABLED": False}
    start_urls = [f"{os.environ['PAGE_URL']}?n={n}" for n in range(4)]
    numbers = itertools.count(len(start_urls))
    items = []

    def parse(self, response):
        with open("scraped.txt", "a") as scraped:
            print(response.url, file=scraped)
        self.items.append({"url": response.url})
        yield self.items[-1]
        yield self.next_request()

    def next_request(self, _failure=None):
        return scrapy.Request(f"{os.environ['PAGE_URL']}?n={next(self.numbers)}", errback=self.next_request)

    def closed(self, reason):
        # The thread leaves Scrapy free to act on a further signal.
        return deferToThread(self.store)

    def store(self):
        # The first connection waits until the database is ready.
        for rows in "", json.dumps(self.items):
            with socket.create_connection(("127.0.0.1", int(os.environ["DATABASE_PORT"]))) as database:
                database.sendall(rows.encode())
                database.shutdown(socket.SHUT_WR)
                database.recv(1)
