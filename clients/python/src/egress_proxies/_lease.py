"""A lease as the API describes it."""

from __future__ import annotations

import ipaddress
import re
import time
from dataclasses import dataclass, field
from typing import Any, TypeVar
from urllib.parse import quote

FieldT = TypeVar("FieldT")


@dataclass(frozen=True)
class Lease:
    """The right to use one proxy for a time. Its repr shows neither the ID nor credentials."""

    id: str = field(repr=False)
    epoch: str
    namespace: str
    name: str
    url: str
    """The proxy as scheme://host:port, without credentials."""
    auth: tuple[str, str] | None = field(repr=False)
    """The user name and password, if the proxy needs them."""
    exit_address: str | None
    ttl: int
    deadline: float
    """The expiry on time.monotonic(). It counts from before the request, so it is never later than the server's."""
    exit: str | None = None
    """The opaque name of the lease's own exit on a rotating proxy. It is None on any other proxy."""
    certificate: str | None = field(default=None, repr=False)
    """The PEM certificate of an encrypted Managed proxy. Trust only this one, and do not check its host name."""

    @property
    def remaining(self) -> float:
        """The seconds until the lease expires."""
        return max(0.0, self.deadline - time.monotonic())

    @property
    def proxy_url(self) -> str:
        """The URL with credentials, as HTTP clients take it. Do not log it."""
        if self.auth is None:
            return self.url
        return self.url.replace("://", f"://{quote(self.auth[0], safe='')}:{quote(self.auth[1], safe='')}@", 1)


def required(response: dict[str, Any], name: str, kind: type[FieldT]) -> FieldT:
    value = response.get(name)
    if not isinstance(value, kind):
        raise ConnectionError(f"the API's response has no valid field {name}")
    return value


def decode_lease(response: dict[str, Any], sent: float) -> Lease:
    proxy, ttl = required(response, "proxy", dict), required(response, "ttlSeconds", int)
    auth = required(proxy, "auth", dict) if proxy.get("auth") else None
    return Lease(
        id=required(response, "leaseID", str),
        epoch=required(response, "epoch", str),
        namespace=required(proxy, "namespace", str),
        name=required(proxy, "name", str),
        url=required(proxy, "url", str),
        auth=(required(auth, "username", str), required(auth, "password", str)) if auth else None,
        exit_address=required(proxy, "exitAddress", str) if proxy.get("exitAddress") else None,
        ttl=ttl,
        deadline=sent + ttl,
        exit=decode_exit(response),
        certificate=required(proxy, "certificate", str) if proxy.get("certificate") else None,
    )


def decode_exit(response: dict[str, Any]) -> str | None:
    return required(response, "exit", str) if response.get("exit") else None


def target_of(host: str) -> str:
    """Return the spelling of a host under which the API keeps cooldowns. Raise ValueError if it is not a host."""
    try:
        address = ipaddress.ip_address(host.removeprefix("[").removesuffix("]"))
        return str(getattr(address, "ipv4_mapped", None) or address)
    except ValueError:
        name = host.removesuffix(".").lower()
    if not name.isascii():
        name = name.encode("idna").decode()
    if len(name) > 253 or not re.fullmatch(r"[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*", name):
        raise ValueError("target must be a host name or an IP address, without scheme or port")
    return name
