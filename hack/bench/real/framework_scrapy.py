"""Crawls the job on standard input with Scrapy, and prints each page.

Behind epx run, the job has no proxies, and the spider needs no middleware.
"""

import asyncio
import json
import random
import sys
import time
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from scrapy import Request, Spider
from scrapy.crawler import CrawlerProcess
from scrapy.http import Response

MOST_RETRIES = 10
LONGEST_COOLDOWN = 60

job = json.load(sys.stdin)


@dataclass
class Proxy:
    url: str
    failures: int = 0
    cooldown_ends: float = 0


class Rotation:
    """Takes the proxies in turn. This middleware is our own, because Scrapy has no rotation.

    After a failure, the request goes to the end of the queue, and the proxy is in cooldown for
    Retry-After or for 1, 2, 4 ... 60 seconds.
    """

    def __init__(self) -> None:
        self.proxies = deque(Proxy(url) for url in job["proxies"])

    async def process_request(self, request: Request) -> None:
        while (wait := min(proxy.cooldown_ends for proxy in self.proxies) - time.monotonic()) > 0:
            # Otherwise all waiting requests would take the first proxy that returns.
            await asyncio.sleep(wait + random.uniform(0, 0.5))
        while self.proxies[0].cooldown_ends > time.monotonic():
            self.proxies.rotate(-1)
        request.meta["proxy"] = self.proxies[0].url
        request.meta["rotation_proxy"] = self.proxies[0]
        self.proxies.rotate(-1)

    def process_response(self, request: Request, response: Response) -> Request | Response:
        if response.status == 200:
            request.meta["rotation_proxy"].failures = 0
            return response
        retry_after = response.headers.get("Retry-After") or b""
        return self.retry(request, int(retry_after) if retry_after.isdigit() else 0) or response

    def process_exception(self, request: Request, exception: Exception) -> Request | None:
        return self.retry(request, 0)

    def retry(self, request: Request, retry_after: int) -> Request | None:
        proxy = request.meta["rotation_proxy"]
        # Other requests that were in progress through the proxy do not prolong its cooldown.
        if proxy.cooldown_ends <= time.monotonic():
            proxy.cooldown_ends = time.monotonic() + (retry_after or min(2**proxy.failures, LONGEST_COOLDOWN))
            proxy.failures += 1
        retries = request.meta.get("rotation_retries", 0)
        if retries == MOST_RETRIES:
            return None
        meta = {**request.meta, "rotation_retries": retries + 1}
        return request.replace(dont_filter=True, priority=request.priority - 1, meta=meta)


class Pages(Spider):
    name = "pages"

    async def start(self) -> AsyncIterator[Request]:
        for url in job["urls"]:
            yield Request(url)

    def parse(self, response: Response) -> None:
        page = {"path": urlsplit(response.url).path, "status": response.status, "body": response.text}
        print("response", json.dumps(page), file=sys.stderr, flush=True)


settings: dict[str, Any] = {
    "CONCURRENT_REQUESTS_PER_DOMAIN": job["concurrency"],
    "DOWNLOAD_DELAY": 0,
    "LOG_LEVEL": "INFO",
    "TELNETCONSOLE_ENABLED": False,
}
if job["proxies"]:
    settings["DOWNLOADER_MIDDLEWARES"] = {Rotation: 610}
    settings["RETRY_ENABLED"] = False
if "timeout" in job:
    settings["DOWNLOAD_TIMEOUT"] = job["timeout"]
process = CrawlerProcess(settings)
process.crawl(Pages)
process.start()
