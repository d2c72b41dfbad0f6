"""Holds one lease for each host, and shares it among the requests to that host."""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, TypeVar

from scrapy.settings import BaseSettings
from scrapy.utils.datatypes import LocalCache
from twisted.internet.defer import Deferred, DeferredList, ensureDeferred
from twisted.python.failure import Failure

from .._client import Client, Result
from .._lease import Lease
from .._transport import ApiError, Cancellation, CancelledError
from ._compat import dict_setting

logger = logging.getLogger("egress_leases")
ReturnT = TypeVar("ReturnT")


def in_thread(call: Callable[[], ReturnT]) -> Deferred[ReturnT]:
    """Run a blocking call. In Twisted's small pool, calls that wait for a proxy would hold up releases and DNS."""
    from twisted.internet import reactor  # Importing it earlier would install another one than Scrapy's.

    done: Deferred[ReturnT] = Deferred()

    def run() -> None:
        try:
            result: object = call()
        except Exception:
            result = Failure()  # type: ignore[no-untyped-call]
        reactor.callFromThread(done.callback, result)  # type: ignore[attr-defined]

    threading.Thread(target=run, daemon=True).start()
    return done


@dataclass(eq=False)
class HeldLease:
    target: str
    lease: Lease
    users: int = 0
    used: bool = True  # since the last heartbeat
    retired: bool = False  # no further request gets it
    reported: bool = False


@dataclass
class HostQueue:
    waiting: deque[Deferred[HeldLease]] = field(default_factory=deque)
    users: int = 0
    reporting: int = 0
    acquiring: Cancellation | None = None


class LeaseKeeper:
    """Runs in the reactor's thread. Its coroutines await Deferreds, so they are started with ensureDeferred."""

    def __init__(self, settings: BaseSettings, count: Callable[[str], None]) -> None:
        try:
            self._client = Client(settings["EGRESS_API"], settings["EGRESS_TOKEN"])
        except ValueError as e:
            raise ValueError(f"EGRESS_API or EGRESS_TOKEN is invalid: {e}") from None
        self.ttl = settings.getint("EGRESS_TTL", 300)
        self._request = {
            "selector": dict_setting(settings, "EGRESS_SELECTOR", '{"pool": "de"}'),
            "namespace": settings["EGRESS_NAMESPACE"],
            "prefer": settings["EGRESS_PREFER"],
            "ttl": self.ttl,
            "wait": settings.getint("EGRESS_PATIENCE", 300),
            "wait_per_try": settings.getint("EGRESS_WAIT", 20),
        }
        # Scrapy queues requests after its middlewares. Without a limit, all of them would be bound to one lease.
        per_domain = settings.getint("CONCURRENT_REQUESTS_PER_DOMAIN", 8)
        self._width = settings.getint("EGRESS_REQUESTS_PER_LEASE", per_domain)
        if self._width < 1:
            raise ValueError("EGRESS_REQUESTS_PER_LEASE must be at least 1")
        self._count = count
        self._queues: dict[str, HostQueue] = {}
        self._current: dict[str, HeldLease] = {}
        self._rotating: LocalCache[str, bool] = LocalCache(1024)  # targets whose next lease needs another proxy
        self._held: set[HeldLease] = set()
        self._tasks: set[Deferred[None]] = set()
        self._epoch: str | None = None
        self._stopping = False

    def take(self, target: str, *, first: bool) -> Deferred[HeldLease]:
        """Wait for a share of the target's lease, which must be given back. It fails as Client.acquire does."""
        share: Deferred[HeldLease] = Deferred()
        waiting = self._queues.setdefault(target, HostQueue()).waiting
        waiting.insert(0 if first else len(waiting), share)
        self._dispatch(target)
        return share

    def give_back(self, held: HeldLease, *, retire: bool = False) -> None:
        held.users -= 1
        self._queues[held.target].users -= 1
        if retire or held.retired:
            self._retire(held)
        self._dispatch(held.target)

    def report(self, held: HeldLease, result: Result, cooldown: int | None) -> None:
        """Retire a lease, and report it unless another request has. It may have been released already."""
        self._retire(held)
        if not held.reported:
            held.reported = True
            self._count(f"reports/{result}")
            # Until the cooldown has begun, a release or a new lease could hand out the same proxy again.
            held.users += 1
            self._queues.setdefault(held.target, HostQueue()).reporting += 1
            self._spawn(self._report(held, result, cooldown))

    def rotate(self, held: HeldLease) -> None:
        """Retire a lease without a report, and prefer another proxy for the next one."""
        if not held.retired:
            self._rotating[held.target] = True
            self._retire(held)

    def stop_waiting(self) -> None:
        """Fail the requests that wait for a proxy. Later ones get a lease only if one is free at once."""
        if not self._stopping:
            self._stopping, self._request["wait"] = True, 0
            for queue in self._queues.values():
                if queue.acquiring:
                    queue.acquiring.cancel()

    async def heartbeat(self) -> None:
        """Renew the leases that were used since the last heartbeat, and release the others."""
        for held in list(self._held):
            if held.retired or not (held.users or held.used):
                self._retire(held)
            else:
                await self._renew(held)

    async def close(self) -> None:
        self.stop_waiting()
        while self._tasks or self._held:
            for held in list(self._held)[:16]:
                self._release(held)
            await DeferredList(list(self._tasks))

    def _dispatch(self, target: str) -> None:
        # A callback can call this again, so each round reads the state again.
        while (queue := self._queues.get(target)) and queue.waiting and queue.users < self._width:
            held = self._current.get(target)
            if held and not held.lease.remaining:
                self._retire(held)
            elif held:
                held.users, held.used = held.users + 1, True
                queue.users += 1
                queue.waiting.popleft().callback(held)
            else:
                if not queue.acquiring and not queue.reporting:
                    queue.acquiring = Cancellation()
                    self._spawn(self._acquire(target, queue))
                return
        if queue and not (queue.waiting or queue.users or queue.reporting or queue.acquiring):
            del self._queues[target]

    async def _acquire(self, target: str, queue: HostQueue) -> None:
        from twisted.internet import reactor

        def waits(error: Exception) -> None:
            self._count("waits")
            logger.info("Waiting for a proxy for %s: %s", target, error)

        def on_retry(error: Exception) -> None:
            reactor.callFromThread(waits, error)  # type: ignore[attr-defined]

        request = {**self._request, "cancellation": queue.acquiring, "on_retry": on_retry}
        if self._rotating.pop(target, False):
            request["prefer"] = "rotation"
        try:
            lease = await in_thread(lambda: self._client.acquire(target, **request))
        except Exception as error:
            failed, queue.waiting = queue.waiting, deque()
            queue.acquiring = None
            reason = CancelledError() if self._stopping else error
            for share in failed:
                share.errback(reason)
        else:
            queue.acquiring = None
            self._observe_epoch(lease.epoch)
            self._current[target] = HeldLease(target, lease)
            self._held.add(self._current[target])
            self._count("leases")
        self._dispatch(target)

    def _observe_epoch(self, epoch: str) -> None:
        """Drop the leases of another epoch. The API has forgotten them and can give their proxies to others."""
        if self._epoch not in (None, epoch):
            logger.warning("The API has a new ledger: %d leases are gone", len(self._held))
            self._count("epochs")
            for held in list(self._held):
                self._held.discard(held)
                self._retire(held)
        self._epoch = epoch

    async def _renew(self, held: HeldLease) -> None:
        held.used = False
        try:
            held.lease = await in_thread(lambda: self._client.renew(held.lease, self.ttl))
        except (ApiError, OSError) as error:
            logger.info("The lease on %s was not renewed: %s", held.lease.name, error)
            # While the API is unavailable, the lease stays valid until it expires.
            if isinstance(error, ApiError) and error.status < 500:
                self._retire(held)

    async def _report(self, held: HeldLease, result: Result, cooldown: int | None) -> None:
        try:
            await in_thread(lambda: self._client.report(held.lease, result, cooldown=cooldown))
        except (ApiError, OSError) as error:
            logger.warning("The report on %s was lost: %s", held.lease.name, error)
        finally:
            held.users -= 1
            self._queues[held.target].reporting -= 1
            self._retire(held)
            self._dispatch(held.target)

    def _retire(self, held: HeldLease) -> None:
        held.retired = True
        if self._current.get(held.target) is held:
            del self._current[held.target]
        if not held.users and held in self._held:
            self._release(held)

    def _release(self, held: HeldLease) -> None:
        async def release() -> None:
            try:
                await in_thread(lambda: self._client.release(held.lease))
            except (ApiError, OSError) as error:
                logger.info("The lease on %s was not released and will expire: %s", held.lease.name, error)

        self._held.discard(held)
        self._spawn(release())

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        def finished(result: ReturnT) -> ReturnT:
            self._tasks.discard(task)
            return result

        task: Deferred[None] = ensureDeferred(work)
        self._tasks.add(task)
        task.addBoth(finished)
