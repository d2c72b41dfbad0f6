"""Decides whether a block is the fault of the exit or of the URL."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass

from scrapy import Request
from scrapy.utils.datatypes import LocalCache

from .._client import Result
from ._keeper import HeldLease, LeaseKeeper

MAX_REMEMBERED = 10_000
# After this many different URLs of a host were blocked with no page between them, the exits are to blame.
BLOCKS_IN_A_ROW = 5


@dataclass(frozen=True)
class Block:
    held: HeldLease
    result: Result
    cooldown: int | None


class Blame:
    """Keeps a URL that the site denies to everyone from putting one exit after another into cooldown.

    A host's first block is reported at once. Until a blocked URL of that host has been fetched through another exit,
    later blocks only change the exit. They are reported if their own URL is then fetched.
    """

    def __init__(self, keeper: LeaseKeeper) -> None:
        self._keeper = keeper
        self._unreported: LocalCache[bytes, list[Block]] = LocalCache(MAX_REMEMBERED)  # by blocked request
        self._in_a_row: LocalCache[str, int] = LocalCache(MAX_REMEMBERED)  # by host with an unconfirmed report

    def blocked(self, request: Request, block: Block) -> None:
        key, host = _key(request), block.held.target
        is_new = key not in self._unreported
        if is_new or "retry_times" not in request.meta:
            self._unreported[key] = []
        if is_new and host not in self._in_a_row:
            self._in_a_row[host] = 1
            self._report(block)
            return
        if is_new:
            self._in_a_row[host] += 1
        if is_new and self._in_a_row[host] >= BLOCKS_IN_A_ROW:
            self._report(block)
        else:
            self._unreported[key].append(block)
            self._keeper.rotate(block.held)

    def fetched(self, request: Request, held: HeldLease) -> None:
        """Take note of a page. If it was blocked before, the exits on which that happened were to blame."""
        if held.target in self._in_a_row:
            self._in_a_row[held.target] = 0
        blocks = self._unreported.pop(_key(request), None)
        if blocks is None:
            return
        self._in_a_row.pop(held.target, None)
        for block in blocks:
            if block.held.lease.url != held.lease.url or block.held.lease.auth != held.lease.auth:
                self._report(block)

    def _report(self, block: Block) -> None:
        self._keeper.report(block.held, block.result, block.cooldown)


def _key(request: Request) -> bytes:
    """Identify a request by its URL before any redirect, because a site can send every ban to one page."""
    url = (request.meta.get("redirect_urls") or [request.url])[0]
    return hashlib.sha256(url.encode() + b" " + request.body).digest()
