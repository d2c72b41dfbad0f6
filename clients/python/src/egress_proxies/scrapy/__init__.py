"""Scrapy downloader middleware that sends every request through a leased proxy. It needs the scrapy extra."""

from ._middleware import LeaseMiddleware, NoProxy

__all__ = ["LeaseMiddleware", "NoProxy"]
