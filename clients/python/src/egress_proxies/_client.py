"""The lease client."""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from math import ceil
from typing import Any, Literal
from urllib.parse import quote

from ._gateway import Gateway
from ._lease import Lease, decode_exit, decode_lease, required, target_of
from ._transport import CLEANUP_TIMEOUT, ApiError, Cancellation, Transport

Result = Literal["ok", "banned", "rate_limited"]


class Client:
    """Calls the operator's HTTP API. Every method blocks, and threads can share a client.

    Methods raise ApiError if the API rejects the call, and OSError if there is no valid response. timeout is in
    seconds and does not include the time for which the API was asked to wait.
    """

    def __init__(self, base: str, token: str | None = None, timeout: float = 10) -> None:
        self._transport, self._timeout = Transport(base, token), timeout

    def call(
        self, method: str, path: str, body: object = None, headers: Mapping[str, str] | None = None
    ) -> dict[str, Any]:
        """Call any route once and return its JSON object, which is empty if the response has no body."""
        return self._transport.exchange(method, path, body, headers, self._timeout, Cancellation())

    def acquire(
        self,
        target: str | None = None,
        *,
        selector: Mapping[str, str] | None = None,
        namespace: str | None = None,
        prefer: Literal["latency", "rotation"] | None = None,
        schemes: Sequence[Literal["http", "https", "socks5"]] | None = None,
        max_tier: int | None = None,
        ttl: int = 300,
        wait: float = 30,
        wait_per_try: int = 20,
        cancellation: Cancellation | None = None,
        on_retry: Callable[[Exception], None] | None = None,
    ) -> Lease:
        """Lease a proxy for ttl seconds. The caller must renew and release the lease.

        It tries for wait seconds while every matching proxy is busy or the API is unavailable, and passes each error
        that it retries to on_retry. If no proxy matches at all, it fails at once. A lost response never causes a
        second lease, and a call that fails or is cancelled releases any lease that it was granted. max_tier is the
        highest tier that may be leased, from 0 to 9.
        """
        cancellation = cancellation or Cancellation()
        request = {
            "target": target_of(target) if target else None,
            "selector": dict(selector or {}),
            "namespace": namespace,
            "prefer": prefer,
            "schemes": schemes,
            "maxTier": max_tier,
        }
        request = {name: value for name, value in request.items() if value or value == 0}
        give_up, key = time.monotonic() + wait, ""
        try:
            while True:
                if not key:
                    # The key and the body stay the same until the API has decided, so a retry finds a granted lease.
                    cancellation._sleep(0)
                    sent = time.monotonic()
                    queued = max(0, min(wait_per_try, 30, ttl // 3, ceil(give_up - sent)))
                    body = {**request, "ttlSeconds": ttl, "waitSeconds": queued}
                    key = uuid.uuid4().hex
                try:
                    lease = decode_lease(self._ask(key, body, self._timeout + queued, cancellation), sent)
                    return lease if lease.remaining > lease.ttl / 2 else self.renew(lease)
                except (ApiError, OSError) as error:
                    pause, left = 1, give_up - time.monotonic()
                    if isinstance(error, ApiError):
                        if error.status < 500:
                            key = ""
                        if not _can_pass(error):
                            raise
                        pause = error.retry_after or 1
                    if left <= 0:
                        raise
                    if on_retry:
                        on_retry(error)
                    cancellation._sleep(min(pause, left))
        except BaseException:  # This includes Ctrl-C and an error of on_retry.
            if key:
                self._withdraw(key, body)
            raise

    def _ask(self, key: str, body: Mapping[str, object], timeout: float, cancellation: Cancellation) -> dict[str, Any]:
        return self._transport.exchange("POST", "/v1/leases", body, {"Idempotency-Key": key}, timeout, cancellation)

    def _withdraw(self, key: str, body: Mapping[str, object]) -> None:
        """End the wait of a request whose outcome is unknown, and release any lease that it has got."""
        timeout = min(self._timeout, CLEANUP_TIMEOUT)
        with suppress(ApiError, OSError):
            try:
                response = self._ask(key, {**body, "waitSeconds": 0}, timeout, Cancellation())
            except ApiError as error:
                if error.code != "idempotency_mismatch":
                    raise
                response = self._ask(key, body, timeout, Cancellation())  # Only the original body gets its lease.
            path = _lease_path(required(response, "leaseID", str))
            self._transport.exchange("DELETE", path, None, None, timeout, Cancellation())

    def renew(self, lease: Lease, ttl: int | None = None) -> Lease:
        """Return the lease with a new expiry and current credentials. Renew after a third of the TTL."""
        sent = time.monotonic()
        return decode_lease(self.call("POST", _lease_path(lease.id) + "/renew", {"ttlSeconds": ttl or lease.ttl}), sent)

    def report(self, lease: Lease, result: Result, *, target: str | None = None, cooldown: int | None = None) -> None:
        """Report how the target responded. cooldown is in seconds. Report a ban before you release the lease."""
        self._report(_lease_path(lease.id), result, target, cooldown)

    def release(self, lease: Lease) -> None:
        """End a lease. It is not an error if it has ended already."""
        self.call("DELETE", _lease_path(lease.id))

    def gateway(self, url: str | None = None) -> Gateway:
        """Return this token's access to the gateway. url replaces the address that the operator advertises."""
        access = self.call("GET", "/v1/access")
        if not (url or access.get("url")):
            raise ValueError("url is required because the operator has no --gateway-url")
        username, password = required(access, "username", str), required(access, "password", str)
        ca = required(access, "caCertificate", str) if "caCertificate" in access else None
        return Gateway(url or required(access, "url", str), username, password, ca)

    def session_proxy(self, session: str) -> str:
        """Return the proxy that a gateway session is on, as namespace/name. The session must have been used."""
        return self.session_exit(session)[0]

    def session_exit(self, session: str) -> tuple[str, str | None]:
        """Return a session's proxy and exit for report_session. The exit is None unless the proxy is a rotating one."""
        response = self.call("GET", _session_path(session))
        proxy = required(response, "proxy", dict)
        return f"{required(proxy, 'namespace', str)}/{required(proxy, 'name', str)}", decode_exit(response)

    def report_session(
        self,
        session: str,
        result: Result,
        *,
        target: str | None = None,
        cooldown: int | None = None,
        proxy: str | None = None,
        exit: str | None = None,
    ) -> None:
        """Report on the proxy of a gateway session. After a ban, the session moves to another one.

        proxy and exit name what got the response, from the headers X-Egress-Proxy and X-Egress-Exit or from
        session_exit. Without them, a repeated report of the same ban applies to the session's next exit.
        """
        if exit and not proxy:
            raise ValueError("exit requires proxy")
        self._report(_session_path(session), result, target, cooldown, proxy=proxy or None, exit=exit or None)

    def _report(self, path: str, result: Result, target: str | None, cooldown: int | None, **names: str | None) -> None:
        target = target_of(target) if target else None
        body = {"result": result, "target": target, "cooldownSeconds": cooldown, **names}
        self.call("POST", path + "/report", {name: value for name, value in body.items() if value is not None})


def _session_path(session: str) -> str:
    return "/v1/sessions/" + quote(session, safe="")


def _lease_path(lease_id: str) -> str:
    return "/v1/leases/" + quote(lease_id, safe="")


def _can_pass(error: ApiError) -> bool:
    """Return whether another request for a lease can succeed later."""
    if error.code == "no_match":
        return bool(error.retry_after or error.body.get("considered"))
    return error.status >= 500 or error.code in ("draining", "expired", "proxy_gone", "unknown_lease")
