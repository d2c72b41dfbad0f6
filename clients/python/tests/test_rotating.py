"""The client and the middleware on a rotating vendor's endpoint."""

import os
from collections import Counter
from types import SimpleNamespace

from rig import Case, client, page
from test_client import exit_of

from egress_proxies import Gateway

ROTATING = {"kind": "rotating"}
Reply = tuple[int, dict[str, str], bytes]


class Rotating(Case):
    def test_each_lease_keeps_an_exit_of_its_own(self) -> None:
        site = self.serve()
        first, second = (client.acquire(site.host, selector=ROTATING) for _ in range(2))
        self.addCleanup(client.release, first)
        self.addCleanup(client.release, second)
        self.assertEqual(len({first.exit, second.exit, None}), 3)
        self.assertNotEqual(exit_of(first.proxy_url, site), exit_of(second.proxy_url, site))
        renewed = client.renew(first, 600)
        self.assertEqual(renewed.exit, first.exit)
        self.assertEqual(exit_of(renewed.proxy_url, site), exit_of(first.proxy_url, site))

    def test_repeated_reports_that_name_the_exit_move_a_session_once(self) -> None:
        site = self.serve()
        url = Gateway.from_url(os.environ["EGRESS_GATEWAY"]).proxy_url(selector=ROTATING, session="rotating")
        banned = exit_of(url, site)
        proxy, exit = client.session_exit("rotating")
        for _ in range(8):
            client.report_session("rotating", "banned", proxy=proxy, exit=exit)
            self.eventually(lambda: exit_of(url, site) != banned)
        self.assertEqual(len({request.exit for request in site.requests}), 2)
        self.assertEqual(self.cooldowns(site.host), [])
        self.assertRaisesRegex(ValueError, "proxy", client.report_session, "rotating", "banned", exit=exit)

    def test_a_crawl_leaves_exits_that_are_banned_or_fail(self) -> None:
        for status in (403, 502):
            with self.subTest(status=status):
                seen: Counter[str] = Counter()

                def respond(request: SimpleNamespace, seen: Counter[str] = seen, status: int = status) -> Reply:
                    seen[request.exit] += 1
                    return (status, {}, b"") if seen[request.exit] > 10 else page()

                site = self.serve(respond)
                run = self.crawl([site.pages(30)], EGRESS_SELECTOR=ROTATING)
                self.assertEqual(run.pages, dict.fromkeys(site.pages(30), "page"))
                self.assertEqual(list(seen.values()), [11, 11, 10])
                self.assertEqual({request.headers["Proxy-Authorization"] for request in site.requests}, {None})
                self.assertEqual(self.cooldowns(site.host), [])
