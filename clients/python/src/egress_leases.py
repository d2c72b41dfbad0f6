"""The names that the Scrapy middleware had as a single file. New code imports egress_proxies.scrapy."""

from egress_proxies import ApiError, Lease, target_of
from egress_proxies import Client as Api
from egress_proxies.scrapy import LeaseMiddleware, NoProxy

__all__ = ["Api", "ApiError", "Lease", "LeaseMiddleware", "NoProxy", "target_of"]
