"""Proxy URLs for the gateway."""

from __future__ import annotations

import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field
from urllib.parse import quote, unquote, urlsplit

from ._lease import target_of

GATEWAY_KEYS = ("session", "ttl", "strict", "target", "wait", "namespace")


@dataclass(frozen=True)
class Gateway:
    """The gateway's address, as scheme://host:port, and the credentials for it.

    ca_certificate is the PEM text that a client must trust in order to use inspect, or None if it is not known.
    """

    url: str
    username: str
    password: str = field(repr=False)
    ca_certificate: str | None = field(default=None, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not re.fullmatch(r"(https?|socks5h?)://[^/@?#\s]+/?", self.url):
            raise ValueError("the gateway's URL must have the form scheme://host:port")
        if not self.username or not self.password:
            raise ValueError("the gateway needs a user name and a password")

    @classmethod
    def from_url(cls, url: str) -> Gateway:
        """Parse a proxy URL with credentials, such as EGRESS_GATEWAY. Parameters in its user name become defaults."""
        try:
            parts = urlsplit(url.strip())
        except ValueError:
            raise ValueError("the gateway's URL is invalid") from None
        address = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        return cls(address, unquote(parts.username or ""), unquote(parts.password or ""))

    def proxy_url(
        self,
        *,
        selector: Mapping[str, str] | None = None,
        namespace: str | None = None,
        session: str | None = None,
        ttl: int | None = None,
        strict: bool | None = None,
        target: str | None = None,
        wait: int | None = None,
        inspect: bool | None = None,
        mirror: bool | None = None,
        cache: bool | None = None,
    ) -> str:
        """Return a proxy URL with credentials. ttl and wait are in seconds. Do not log the result.

        With inspect, the gateway ends the client's TLS and retries blocked requests; see ssl_context.
        mirror implies inspect, and shows sites the client's own TLS handshake and HTTP/2.
        cache also implies inspect, and makes the gateway keep a browser's scripts, styles and fonts.
        It raises ValueError for a value that would not reach the gateway intact.
        """
        if session is not None and not re.fullmatch(r"[A-Za-z0-9._~-]{1,64}", session):
            raise ValueError("session must have 1 to 64 letters, digits or characters of ._~-")
        given = {
            "namespace": namespace,
            "session": session,
            "ttl": ttl,
            "strict": None if strict is None else str(strict).lower(),
            "target": None if target is None else target_of(target),
            "wait": wait,
            **{f"attr.{key}": value for key, value in (selector or {}).items()},
        }
        principal, *defaults = self.username.split(",")
        pairs = (default.partition("=") for default in defaults if default not in ("inspect", "mirror", "cache"))
        parameters = {_shortest_key(key): value for key, _, value in pairs}
        for key, value in given.items():
            if value is None:
                continue
            # Basic authentication ends the user name at the first colon, even an escaped one.
            if not re.fullmatch(r"[^,:=\s]+=[^,:\s]*", f"{key}={value}") or "=" in key:
                raise ValueError(f"{key} must not contain a comma, a colon or white space")
            parameters[_shortest_key(key)] = str(value)
        words = [principal, *_inspection_words(defaults, inspect, mirror, cache)]
        user = ",".join([*words, *(f"{key}={value}" for key, value in parameters.items())])
        return self.url.replace("://", f"://{quote(user, safe=',=')}:{quote(self.password, safe='')}@", 1)

    def ssl_context(self) -> ssl.SSLContext:
        """Return a context that trusts the system's roots and ca_certificate. It raises ValueError without that."""
        if not self.ca_certificate:
            raise ValueError("the gateway's CA is unknown; use Client.gateway, with an operator that has a CA")
        context = ssl.create_default_context()
        context.load_verify_locations(cadata=self.ca_certificate)
        return context


def _inspection_words(defaults: list[str], inspect: bool | None, mirror: bool | None, cache: bool | None) -> list[str]:
    """Return the bare words that turn inspection on. An argument of None leaves the choice to the defaults."""
    if inspect is not None and not inspect:
        if mirror or cache:
            raise ValueError("mirror and cache cannot be combined with inspect=False")
        return []
    choices = {"mirror": mirror, "cache": cache}
    words = [word for word, chosen in choices.items() if chosen or (chosen is None and word in defaults)]
    if words:
        return words
    return ["inspect"] if inspect or any(word in defaults for word in ("inspect", *choices)) else []


def _shortest_key(key: str) -> str:
    """Drop the prefix of an attribute where the gateway does not need it. SOCKS5 allows only 255 bytes."""
    bare = key.removeprefix("attr.")
    return key if bare in GATEWAY_KEYS or bare.startswith("attr.") else bare
