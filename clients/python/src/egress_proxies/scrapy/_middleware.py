"""The downloader middleware."""

from __future__ import annotations

import base64
import uuid
from dataclasses import dataclass
from typing import Any

from scrapy import Request, Spider, signals
from scrapy.crawler import Crawler
from scrapy.downloadermiddlewares.httpcache import HttpCacheMiddleware
from scrapy.downloadermiddlewares.retry import get_retry_request
from scrapy.exceptions import IgnoreRequest, NotConfigured
from scrapy.http import Response
from scrapy.utils.defer import maybe_deferred_to_future
from scrapy.utils.httpobj import urlparse_cached
from twisted.internet.defer import ensureDeferred
from twisted.internet.task import LoopingCall

from .._lease import target_of
from .._transport import ApiError, CancelledError, parse_retry_after
from ._bans import BanDetector, is_from_proxy
from ._blame import Blame, Block
from ._compat import call_middleware, close_spider, fail_command, find_middleware, is_closing
from ._keeper import HeldLease, LeaseKeeper, logger


class NoProxy(IgnoreRequest):
    """No proxy could be leased within EGRESS_PATIENCE, none matches, or the API rejected the request."""


@dataclass
class Attempt:
    """One download through a lease. cache is the HTTP cache middleware, if the response may be stored."""

    held: HeldLease | None
    cache: Any


def _is_plain_through_vendor(request: Request, held: HeldLease) -> bool:
    """Return whether a request goes through an exit of a rotating proxy without a tunnel."""
    return held.lease.exit is not None and urlparse_cached(request).scheme == "http"


class LeaseMiddleware:
    """Sends each request through the lease for its host, reports bans, and retries through another proxy.

    The HTTP cache comes after this middleware, where it would store bans and make cached pages wait for a lease. So
    this middleware calls the cache itself, and sets dont_cache while Scrapy does.
    """

    def __init__(self, crawler: Crawler) -> None:
        if not crawler.settings.get("EGRESS_API"):
            raise NotConfigured("EGRESS_API is not set")
        if not crawler.settings.getbool("TWISTED_REACTOR_ENABLED", True):
            raise ValueError("TWISTED_REACTOR_ENABLED must be True, because LeaseMiddleware needs Twisted's reactor")
        self.crawler = crawler
        self._keeper = LeaseKeeper(crawler.settings, self._count)
        self._detector = BanDetector(crawler)
        self._blame = Blame(self._keeper)
        self._heartbeat = LoopingCall(lambda: ensureDeferred(self._keeper.heartbeat()))
        self._watch = LoopingCall(self._stop_waiting_if_closing)
        self._run = uuid.uuid4().hex
        self._failed = False

    @classmethod
    def from_crawler(cls, crawler: Crawler) -> LeaseMiddleware:
        try:
            self = cls(crawler)
        except ValueError:
            fail_command(crawler, at_once=True)  # Scrapy would log the error and exit with 0.
            raise
        crawler.signals.connect(self._opened, signal=signals.spider_opened)
        crawler.signals.connect(self._closed, signal=signals.spider_closed)
        return self

    def _opened(self) -> None:
        self._heartbeat.start(self._keeper.ttl / 3 if self._keeper.ttl > 0 else 1, now=False)
        self._watch.start(0.2, now=False)

    def _stop_waiting_if_closing(self) -> None:
        if is_closing(self.crawler):
            self._keeper.stop_waiting()

    async def _closed(self) -> None:
        for timer in (self._heartbeat, self._watch):
            if timer.running:
                timer.stop()
        await maybe_deferred_to_future(ensureDeferred(self._keeper.close()))

    # Scrapy passes spider before 2.14, and warns since then if it is required.

    async def process_request(self, request: Request, spider: Spider | None = None) -> Request | Response | None:
        self._finish(request)  # A later middleware may have replaced the request instead of sending it.
        url = urlparse_cached(request)
        if not url.hostname or (request.meta.get("proxy") and not request.meta.get("egress_proxied")):
            return None
        cache = None if request.meta.get("dont_cache") else find_middleware(self.crawler, HttpCacheMiddleware)
        if cache and (cached := await self._from_cache(cache, request)):
            return cached
        target = target_of(url.hostname)
        try:
            # A retry goes first, so that it gets the new exit before that is banned too.
            held = await maybe_deferred_to_future(self._keeper.take(target, first="retry_times" in request.meta))
        except (ApiError, OSError, CancelledError) as error:
            return self._without_proxy(request, target, error)
        request.meta.update(proxy=held.lease.url, egress_proxied=True, egress_lease=Attempt(held, cache))
        if cache:
            request.meta["dont_cache"] = True
        # HttpProxyMiddleware would encode credentials as Latin-1. It keeps this field if _auth_proxy names the proxy.
        request.headers.pop("Proxy-Authorization", None)
        if held.lease.auth:
            request.headers["Proxy-Authorization"] = b"Basic " + base64.b64encode(":".join(held.lease.auth).encode())
            request.meta["_auth_proxy"] = held.lease.url
        if _is_plain_through_vendor(request, held):
            # Scrapy pools these connections by the proxy's address alone, and a vendor may bind one to its first exit.
            request.headers["Connection"] = "close"
        return None

    async def process_response(
        self, request: Request, response: Response, spider: Spider | None = None
    ) -> Request | Response:
        attempt: Attempt | None = request.meta.get("egress_lease")
        if not attempt or not attempt.held or "cached" in response.flags:
            self._finish(request)
            return response
        if is_from_proxy(request, response):
            self._count("proxy_errors")
            self._finish(request, retire=True)
            return self._retry(request, response, "proxy_error")
        # The operator probes only a vendor's endpoint, so nothing else ends a lease on an exit that has gone offline.
        exit_failed = response.status >= 502 and _is_plain_through_vendor(request, attempt.held)
        try:
            result = await self._detector.result(request, response, self._spider)
            if result != "ok":
                retry_after = (response.headers.get("Retry-After") or b"").decode("latin-1")
                self._blame.blocked(request, Block(attempt.held, result, parse_retry_after(retry_after)))
            elif 200 <= response.status < 300 or response.status == 304:
                self._blame.fetched(request, attempt.held)
        finally:
            self._finish(request, retire=exit_failed)
        if result != "ok":
            return self._retry(request, response, result)
        if attempt.cache:
            response = await call_middleware(
                attempt.cache.process_response, self._spider, request=request, response=response
            )
        return response

    def process_exception(self, request: Request, exception: Exception, spider: Spider | None = None) -> None:
        # The proxy or the site failed. That is not reported, because the operator probes the proxy itself.
        self._finish(request, retire=True)

    async def _from_cache(self, cache: Any, request: Request) -> Response | None:
        """Return the cached response. A ban that was cached without this middleware counts as a miss."""
        cached: Response | None = await call_middleware(cache.process_request, self._spider, request=request)
        if not cached or self.crawler.settings.getbool("HTTPCACHE_IGNORE_MISSING"):
            return cached
        if is_from_proxy(request, cached) or await self._detector.result(request, cached, self._spider) != "ok":
            return None
        return cached

    def _finish(self, request: Request, *, retire: bool = False) -> None:
        """Give back the request's share of its lease. No retry, redirect or cache entry gets the credentials."""
        attempt: Attempt | None = request.meta.pop("egress_lease", None)
        if attempt:
            request.headers.pop("Proxy-Authorization", None)
            request.meta.pop("_auth_proxy", None)
            if attempt.cache:
                request.meta.pop("dont_cache", None)
            held, attempt.held = attempt.held, None  # Copies of the request share the attempt.
            if held:
                if _is_plain_through_vendor(request, held):
                    request.headers.pop("Connection", None)
                self._keeper.give_back(held, retire=retire)

    def _retry(self, request: Request, response: Response, reason: str) -> Request | Response:
        request.meta.pop("cached_response", None)  # The cache did not get to remove it.
        retry = get_retry_request(request, spider=self._spider, reason=f"egress {reason}", priority_adjust=1)
        if retry is None and 200 <= response.status < 300:
            # The spider would take a captcha for the page.
            raise IgnoreRequest(f"no retries are left, and the last result was {reason}")
        return retry or response

    def _without_proxy(self, request: Request, target: str, error: Exception) -> Request:
        """Fail a request that got no lease, or return it to the scheduler if a later run can resume it."""
        settings, cancelled = self.crawler.settings, isinstance(error, CancelledError)
        message = f"no proxy for {target}: {'the spider is closing' if cancelled else error}"
        closes = settings.getbool("EGRESS_CLOSE_SPIDER", True)
        if not cancelled:
            logger.error("%s was not sent: %s", request, message)
            if not self._failed:
                self._failed = True
                fail_command(self.crawler)
            if closes:
                self._keeper.stop_waiting()
                if not is_closing(self.crawler):
                    close_spider(self.crawler, "egress_no_proxy")
        # A request that bypasses the scheduler, such as that for robots.txt, comes back at once.
        returned = request.meta.get("egress_returned") == self._run
        if (cancelled or closes) and not returned and (settings.get("JOBDIR") or not self._failed):
            return request.replace(dont_filter=True, meta={**request.meta, "egress_returned": self._run})
        self._count("no_proxy")
        raise NoProxy(message) from error

    @property
    def _spider(self) -> Spider:
        assert self.crawler.spider
        return self.crawler.spider

    def _count(self, name: str) -> None:
        assert self.crawler.stats
        self.crawler.stats.inc_value(f"egress/{name}")
