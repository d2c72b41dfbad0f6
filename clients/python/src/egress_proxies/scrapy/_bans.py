"""Decides what a response says about the exit that it came through."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, get_args
from urllib.parse import urlsplit

from scrapy import Request, Spider
from scrapy.crawler import Crawler
from scrapy.downloadermiddlewares.httpcompression import HttpCompressionMiddleware
from scrapy.http import Response
from scrapy.utils.misc import load_object

from .._client import Result
from ._compat import call_middleware, dict_setting


def is_from_proxy(request: Request, response: Response) -> bool:
    """Return whether the proxy made the response. It cannot inside a TLS tunnel."""
    if urlsplit(request.url).scheme != "http":
        return False
    has_error = any(re.search(rb";\s*error=", value) for value in response.headers.getlist("Proxy-Status"))  # RFC 9209
    return response.status == 407 or has_error or "X-Squid-Error" in response.headers


class BanDetector:
    def __init__(self, crawler: Crawler) -> None:
        results = dict_setting(crawler.settings, "EGRESS_RESULTS", '{"403": "banned"}')
        results = results or {403: "banned", 429: "rate_limited"}
        if not all(str(status).isdigit() and result in get_args(Result) for status, result in results.items()):
            raise ValueError("EGRESS_RESULTS must map status codes to ok, banned or rate_limited")
        self._results: dict[int, Result] = {int(status): result for status, result in results.items()}
        self._hook: Callable[[Request, Response], Result | None] | None = None
        self._decoder: Any = None
        if hook := crawler.settings.get("EGRESS_DETECT_BAN"):
            self._hook = load_object(hook)
            # Scrapy decompresses a response only after this middleware has seen it.
            if crawler.settings.getbool("COMPRESSION_ENABLED"):
                self._decoder = HttpCompressionMiddleware.from_crawler(crawler)
                self._decoder.stats = None

    async def result(self, request: Request, response: Response, spider: Spider) -> Result:
        # Many sites deny robots.txt to everyone, and serve their pages all the same.
        if urlsplit((request.meta.get("redirect_urls") or [request.url])[0]).path == "/robots.txt":
            return "ok"
        result = None
        if self._hook:
            if self._decoder:
                response = response.replace(headers=response.headers.copy())
                response = await call_middleware(
                    self._decoder.process_response, spider, request=request, response=response
                )
            result = self._hook(request, response.replace(request=request))
            if result not in (None, "ok", "banned", "rate_limited"):
                raise ValueError('EGRESS_DETECT_BAN must return "banned", "rate_limited", "ok" or None')
        return result or self._results.get(response.status, "ok")
