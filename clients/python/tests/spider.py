"""Fetches the URLs of plan.json with its settings, and writes what happened to result.json."""

import base64
import json
from pathlib import Path

import scrapy

plan = json.loads(Path("plan.json").read_text())


class Planned(scrapy.Spider):
    name = "planned"
    custom_settings = plan["settings"]

    def __init__(self):
        super().__init__()
        self.pages, self.failures = {}, {}

    def start_requests(self):
        for entry in plan["urls"]:
            yield self.request(entry)

    async def start(self):
        for request in self.start_requests():
            yield request

    def request(self, entry):
        """An entry is a URL, or a list of URLs to fetch one after the other."""
        url, *rest = [entry] if isinstance(entry, str) else entry
        return scrapy.Request(url, errback=self.failed, cb_kwargs={"rest": rest})

    def parse(self, response, rest):
        self.pages[response.url] = response.body.decode()
        if rest:
            yield self.request(rest)

    def failed(self, failure):
        self.failures[failure.request.url] = failure.type.__name__

    def closed(self, reason):
        stats = {name: value for name, value in self.crawler.stats.get_stats().items() if isinstance(value, int)}
        result = {"pages": self.pages, "failures": self.failures, "stats": stats, "reason": reason}
        Path("result.json").write_text(json.dumps(result))


def detect_captcha(request, response):
    if response.css("form#captcha"):
        return "banned"
    return "ok" if "members only" in response.text else None


def detect_wrongly(request, response):
    return True


class OldHttpProxyMiddleware:
    """Has the fault of Scrapy before 2.6.2: it never replaces or removes Proxy-Authorization."""

    def process_request(self, request, spider=None):
        credentials, _, address = request.meta["proxy"].removeprefix("http://").rpartition("@")
        request.meta["proxy"] = "http://" + address
        if credentials:
            request.headers.setdefault("Proxy-Authorization", b"Basic " + base64.b64encode(credentials.encode()))
