"""What depends on Scrapy's version, or has no public interface in it."""

from __future__ import annotations

import inspect
import sys
from typing import Any

from scrapy import Spider, signals
from scrapy.crawler import Crawler
from scrapy.settings import BaseSettings
from scrapy.utils.defer import deferred_from_coro, maybe_deferred_to_future
from twisted.internet.defer import Deferred


def dict_setting(settings: BaseSettings, name: str, example: str) -> dict[Any, Any]:
    """Read a dictionary or JSON object. Scrapy's own error does not name the setting."""
    try:
        return dict(settings.getdict(name))
    except (TypeError, ValueError):
        raise ValueError(f"{name} must be a dictionary or a JSON object, such as {example}") from None


def find_middleware(crawler: Crawler, kind: type) -> Any:
    """Return the enabled downloader middleware of a class, or None."""
    assert crawler.engine
    return next((m for m in crawler.engine.downloader.middleware.middlewares if isinstance(m, kind)), None)


async def call_middleware(method: Any, spider: Spider, **arguments: object) -> Any:
    """Call another middleware. The spider argument is required before Scrapy 2.14, and deprecated since."""
    parameter = inspect.signature(method).parameters.get("spider")
    if parameter is not None and parameter.default is parameter.empty:
        arguments["spider"] = spider
    result = method(**arguments)
    if isinstance(result, Deferred):
        result = maybe_deferred_to_future(result)
    return await result if inspect.isawaitable(result) else result


def is_closing(crawler: Crawler) -> bool:
    """Return whether the spider has begun to close. Scrapy has a signal only for when all requests have ended."""
    slot = getattr(crawler.engine, "_slot", None) or getattr(crawler.engine, "slot", None)
    return not crawler.crawling or getattr(slot, "closing", None) is not None


def close_spider(crawler: Crawler, reason: str) -> None:
    assert crawler.engine and crawler.spider
    if hasattr(crawler.engine, "close_spider_async"):
        deferred_from_coro(crawler.engine.close_spider_async(reason=reason))
    else:
        crawler.engine.close_spider(crawler.spider, reason)


def fail_command(crawler: Crawler, *, at_once: bool = False) -> None:
    """Make scrapy crawl and scrapy runspider exit with 1, which they do only if a crawler ends without a spider.

    A script that runs the crawler itself keeps its spider.
    """

    def drop_spider() -> None:
        crawler.spider = None

    if "scrapy.cmdline" not in sys.modules:
        return
    if at_once:
        drop_spider()
    else:
        crawler.signals.connect(drop_spider, signal=signals.engine_stopped, weak=False)
