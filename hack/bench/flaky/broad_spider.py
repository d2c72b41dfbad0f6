"""Crawls the job on standard input, and prints a line of JSON for each request and each response.

The last line has the pages of the right size, the other pages and the busy share of the time.
"""

import json
import random
import sys
import time
from itertools import islice
from urllib.parse import urlsplit

from scrapy import Request, Spider
from scrapy.crawler import CrawlerProcess

# These settings are from https://docs.scrapy.org/en/latest/topics/broad-crawls.html.
GUIDE = {
    "SCHEDULER_PRIORITY_QUEUE": "scrapy.pqueues.DownloaderAwarePriorityQueue",
    "CONCURRENT_REQUESTS": 100,
    "REACTOR_THREADPOOL_MAXSIZE": 20,
    "LOG_LEVEL": "INFO",
    "COOKIES_ENABLED": False,
    "RETRY_ENABLED": False,
    "DOWNLOAD_TIMEOUT": 15,
    "REDIRECT_ENABLED": False,
    "DEPTH_PRIORITY": 1,
    "SCHEDULER_MEMORY_QUEUE": "scrapy.squeues.FifoMemoryQueue",
}

job = json.load(sys.stdin)
urls = iter(job["urls"])
sizes = []


def busy_seconds():
    """Return how long this thread has run or waited for a CPU."""
    with open("/proc/self/schedstat") as numbers:
        return sum(map(int, numbers.read().split()[:2])) / 1e9


def tell(kind, **fields):
    print(json.dumps({"kind": kind, **fields}), flush=True)


class Audit:
    """Numbers each request for the auditor, and reports how it has ended."""

    asked = 0

    def process_request(self, request, spider=None):
        self.asked += 1
        request.headers[job["request_field"]] = request.meta["number"] = str(self.asked)
        url = urlsplit(request.url)
        tell("ask", host=url.hostname, path=url.path)

    def process_response(self, request, response, spider=None):
        visit = response.headers.get(job["visit_field"], b"").decode()
        tell("answer", number=request.meta["number"], status=response.status, visit=visit)
        return response

    def process_exception(self, request, exception, spider=None):
        tell("answer", number=request.meta["number"])


class Broad(Spider):
    """Adds a URL whenever one is done.

    The scheduler's CPU time grows with the number of queued hosts, so the queue must stay short.
    """

    name = "broad"

    async def start(self):
        self.busy_before = busy_seconds()
        self.end = time.monotonic() + job["seconds"]
        for request in self.next_requests(GUIDE["CONCURRENT_REQUESTS"] + 20):
            yield request

    def next_requests(self, count):
        for url in islice(urls, count):
            yield Request(url, errback=self.failed, meta={"proxy": random.choice(job["proxies"])})

    def parse(self, response):
        if time.monotonic() < self.end:
            sizes.append(len(response.body))
        return self.next_requests(1)

    def failed(self, failure):
        return self.next_requests(1)

    def closed(self, reason):
        whole = sizes.count(job["size"])
        tell("end", whole=whole, wrong=len(sizes) - whole, busy=(busy_seconds() - self.busy_before) / job["seconds"])


# The highest number puts a middleware next to the downloader.
OWN = {"CLOSESPIDER_TIMEOUT": job["seconds"], "TELNETCONSOLE_ENABLED": False, "DOWNLOADER_MIDDLEWARES": {Audit: 1000}}
process = CrawlerProcess({**GUIDE, **OWN})
process.crawl(Broad)
process.start()
