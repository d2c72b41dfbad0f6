"""One HTTP exchange with the API."""

from __future__ import annotations

import http.client
import json
import re
import socket
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from datetime import datetime, timezone
from email.utils import parsedate_to_datetime
from math import ceil
from typing import Any
from urllib.parse import urlsplit

MAX_RESPONSE_BYTES = 8 << 20
MAX_RETRY_AFTER = 365 * 24 * 3600
# Seconds for each step of the cleanup after a request for a lease. A lease that it misses expires after its TTL.
CLEANUP_TIMEOUT = 2


class ApiError(Exception):
    """The API rejected a call. code is its error code, and retry_after is in seconds, or 0 if it gave none."""

    def __init__(self, status: int, body: Mapping[str, Any], retry_after: int) -> None:
        super().__init__(status, body, retry_after)
        self.status, self.body, self.retry_after = status, body, retry_after
        self.code = str(body.get("error", "unknown"))

    def __str__(self) -> str:
        return f"{self.status} {self.code}: {self.body.get('message', 'the response is not from the API')}"[:300]


class CancelledError(Exception):
    """A call was ended by its Cancellation."""


class Cancellation:
    """Lets another thread end one blocking call."""

    def __init__(self) -> None:
        self._cancelled = threading.Event()
        self._socket: socket.socket | None = None

    def cancel(self) -> None:
        """End the call. It raises CancelledError once it has released any lease that the API has granted to it."""
        self._cancelled.set()
        if (connection := self._socket) is not None:
            # Only the sending side is closed at first. The API then stops waiting for a proxy, and its response shows
            # that it has finished with the request.
            _shut_down(connection, socket.SHUT_WR)
            limit = threading.Timer(CLEANUP_TIMEOUT, _shut_down, (connection, socket.SHUT_RDWR))
            limit.daemon = True
            limit.start()

    def _sleep(self, seconds: float) -> None:
        if self._cancelled.wait(seconds):
            raise CancelledError

    @contextmanager
    def _watching(self, connection: socket.socket) -> Iterator[None]:
        self._socket = connection
        try:
            self._sleep(0)
            yield
            self._sleep(0)
        except (OSError, http.client.HTTPException):
            self._sleep(0)
            raise
        finally:
            self._socket = None


def _shut_down(connection: socket.socket, how: int) -> None:
    with suppress(OSError):  # The call may have closed it already.
        socket.socket.shutdown(connection, how)  # The method of a TLS socket would also stop decrypting.


def parse_retry_after(value: str) -> int | None:
    """Return a Retry-After field in seconds, at least 1, or None if it is neither a number nor a date."""
    try:
        if re.fullmatch(r"\s*[0-9]+\s*", value):
            seconds = int(value)
        else:
            when = parsedate_to_datetime(value)
            when = when.replace(tzinfo=when.tzinfo or timezone.utc)
            seconds = ceil((when - datetime.now(timezone.utc)).total_seconds())
    except (TypeError, ValueError, OverflowError):
        return None
    return min(max(seconds, 1), MAX_RETRY_AFTER)


class Transport:
    """Connects directly, whatever HTTP_PROXY says, and follows no redirect, so that only the API sees the token."""

    def __init__(self, base: str, token: str | None) -> None:
        # The errors do not quote the values, which can contain secrets.
        try:
            url = urlsplit(base)
            self._port = url.port or (443 if url.scheme == "https" else 80)
        except ValueError:
            raise ValueError("the API's URL has an invalid host or port") from None
        if url.scheme not in ("http", "https") or not url.hostname or "@" in url.netloc:
            raise ValueError("the API's URL must have the form http://host:port or https://host:port")
        token = (token or "").strip()
        if not re.fullmatch(r"[!-~]*", token):
            raise ValueError("the token must consist of visible ASCII characters")
        self._connect = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        self._host, self._prefix = url.hostname, url.path.rstrip("/")
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}

    def exchange(
        self,
        method: str,
        path: str,
        body: object,
        headers: Mapping[str, str] | None,
        timeout: float,
        cancellation: Cancellation,
    ) -> dict[str, Any]:
        data = None if body is None else json.dumps(body).encode()
        fields = {**self._headers, **({"Content-Type": "application/json"} if data else {}), **(headers or {})}
        try:
            with closing(self._connect(self._host, self._port, timeout=timeout)) as connection:
                connection.connect()
                with cancellation._watching(connection.sock):
                    connection.request(method, self._prefix + path, data, fields)
                    with connection.getresponse() as response:
                        text = response.read(MAX_RESPONSE_BYTES)
        except http.client.HTTPException as e:
            raise ConnectionError(f"the API sent no complete response ({type(e).__name__})") from None
        try:
            decoded = json.loads(text or "{}")
        except (ValueError, RecursionError):
            decoded = None
        if not 200 <= response.status < 300:
            retry_after = parse_retry_after(response.getheader("Retry-After", ""))
            raise ApiError(response.status, decoded if isinstance(decoded, dict) else {}, retry_after or 0)
        if not isinstance(decoded, dict):
            raise ConnectionError("the API's response is not a JSON object of at most 8 MiB")
        return decoded
