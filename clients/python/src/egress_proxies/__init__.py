"""Client for the egress proxies operator. The Scrapy middleware is in egress_proxies.scrapy."""

from ._client import Client, Result
from ._gateway import Gateway
from ._lease import Lease, target_of
from ._transport import ApiError, Cancellation, CancelledError

__all__ = ["ApiError", "Cancellation", "CancelledError", "Client", "Gateway", "Lease", "Result", "target_of"]
