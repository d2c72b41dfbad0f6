"""Which responses are reported, against the real operator."""

import gzip
import os
from collections import Counter
from datetime import datetime, timedelta, timezone
from email.utils import format_datetime

from rig import Case, page

CAPTCHA = 200, {"Content-Encoding": "gzip"}, gzip.compress(b"<p>" * 100 + b'<form id="captcha"></form>')


def first(*responses):
    """Return a site that sends these responses and then pages."""
    left = list(responses)
    return lambda _request: left.pop(0) if left else page()


class Bans(Case):
    def test_600_pages_come_from_a_site_that_bans_each_exit_after_30_requests(self):
        seen = Counter()

        def respond(request):
            seen[request.exit] += 1
            if seen[request.exit] > 30:
                return 403, {}, b"banned"
            return (200, {}, b"User-agent: *\nDisallow: /private") if request.path == "/robots.txt" else page()

        site = self.serve(respond)
        urls = [*site.pages(600), site.url + "/private"]
        settings = {"EGRESS_SELECTOR": {"pool": "de"}, "ROBOTSTXT_OBEY": True, "HTTPCACHE_ENABLED": True}
        run = self.crawl(urls, **settings)
        self.assertEqual(run.failures, {site.url + "/private": "IgnoreRequest"})
        self.assertEqual(run.pages, dict.fromkeys(site.pages(600), "page"))
        self.assertNotIn("127.0.0.1", seen)
        self.assertEqual(run.stats["egress/reports/banned"], sum(count > 30 for count in seen.values()))
        self.assertEqual(self.leases(site.host), [])
        print(f"{len(run.pages)} of 600 pages through {len(seen)} exits in {len(site.requests)} requests")

        site.requests.clear()
        again = self.crawl(urls, **settings)
        self.assertEqual((again.pages, site.requests), (run.pages, []))

    def test_links_that_are_denied_to_everyone_cost_one_exit(self):
        for status, links, width in ((403, 1, 8), (429, 1, 8), (403, 6, 1)):
            with self.subTest(status=status, links=links):
                site = self.serve(lambda r, status=status: (status, {}, b"") if "denied" in r.path else page())
                pages, denied = site.pages(20), [f"{site.url}/denied/{n}" for n in range(links)]
                urls = list(pages)
                for n, url in enumerate(denied):
                    urls.insert(4 * n, url)
                settings = {"RETRY_TIMES": 5, "CONCURRENT_REQUESTS": width, "EGRESS_PATIENCE": 0, "EGRESS_WAIT": 0}
                run = self.crawl(urls, **settings)
                self.assertEqual((run.reason, set(run.pages), set(run.failures)), ("finished", set(pages), set(denied)))
                self.assertEqual(len(self.cooldowns(site.host)), 1)

    def test_bans_are_still_reported_after_a_denied_link(self):
        served = Counter()

        def respond(request):
            if request.path == "/denied" or served[request.exit] >= 4:
                return 403, {}, b""
            served[request.exit] += 1
            return page()

        site = self.serve(respond)
        run = self.crawl([site.url + "/denied", site.pages(10)], CONCURRENT_REQUESTS=1, EGRESS_PATIENCE=0)
        self.assertEqual(set(run.pages), set(site.pages(10)))
        exhausted = {address for address, count in served.items() if count == 4}
        self.assertLessEqual(exhausted, {c["exitAddress"] for c in self.cooldowns(site.host)})
        self.assertEqual(len(exhausted), 2)

    def test_a_site_that_blocks_everything_puts_every_exit_into_cooldown(self):
        site = self.serve(lambda _: (403, {}, b""))
        settings = {"CONCURRENT_REQUESTS": 1, "EGRESS_PATIENCE": 0, "EGRESS_WAIT": 0}
        run = self.crawl(site.pages(20), exit_code=1, tracebacks=True, **settings)
        self.assertEqual((run.reason, len(self.cooldowns(site.host))), ("egress_no_proxy", 5))

    def test_a_denied_robots_txt_is_not_a_ban(self):
        for responses in ([(403, {}, b"")], [(302, {"Location": "/elsewhere"}, b""), (403, {}, b"")]):
            site = self.serve(first(*responses))
            run = self.crawl(site.pages(1), ROBOTSTXT_OBEY=True)
            self.assertEqual((len(run.pages), self.cooldowns(site.host)), (1, []))

    def test_a_refusal_by_the_proxy_is_not_reported(self):
        run = self.crawl(["http://refused.test/"], EGRESS_SELECTOR={"kind": "vendor"}, EGRESS_PATIENCE=5)
        self.assertEqual(self.cooldowns("refused.test"), [])
        self.assertEqual((run.stats["egress/proxy_errors"], run.failures), (3, {"http://refused.test/": "HttpError"}))

    def test_errors_of_other_proxies_are_retried_and_not_reported(self):
        vendor = 429, {"Proxy-Status": "vendor; error=connection_limit_reached"}, b""
        site = self.serve(first(vendor, (403, {"X-Squid-Error": "ERR_ACCESS_DENIED 0"}, b"")))
        run = self.crawl(site.pages(1), HTTPCACHE_ENABLED=True)
        self.assertEqual((len(run.pages), self.cooldowns(site.host)), (1, []))

    def test_non_ascii_credentials_reach_the_proxy_and_nothing_else(self):
        site, tls_site = self.serve(), os.environ["TLS_SITE"] + "/"
        for url, body in ((site.url + "/", "page"), (tls_site, "")):  # The TLS site returns Proxy-Authorization.
            run = self.crawl([url], EGRESS_SELECTOR={"kind": "vendor"}, HTTPCACHE_ENABLED=True)
            self.assertEqual(run.pages, {url: body})
        stored = [path.read_text() for path in self.dir.rglob("request_headers")]
        self.assertEqual(["Proxy-Authorization" in text for text in stored], [False, False])

    def test_the_hook_sees_a_compressed_captcha(self):
        site = self.serve(first(CAPTCHA))
        run = self.crawl(site.pages(1), EGRESS_DETECT_BAN="spider.detect_captcha", HTTPCACHE_ENABLED=True)
        self.assertEqual(list(run.pages.values()), ["page"])
        self.assertEqual([c["exitAddress"] for c in self.cooldowns(site.host)], [site.requests[0].exit])

    def test_a_captcha_never_reaches_the_callback(self):
        site = self.serve(lambda _: CAPTCHA)
        run = self.crawl(site.pages(1), EGRESS_DETECT_BAN="spider.detect_captcha")
        self.assertEqual((run.pages, list(run.failures.values())), ({}, ["IgnoreRequest"]))

    def test_the_hook_overrules_the_status_and_leaves_compressed_pages_intact(self):
        site = self.serve(lambda _: (403, {"Content-Encoding": "gzip"}, gzip.compress(b"members only")))
        run = self.crawl(site.pages(1), EGRESS_DETECT_BAN="spider.detect_captcha", HTTPERROR_ALLOW_ALL=True)
        self.assertEqual((list(run.pages.values()), self.cooldowns(site.host)), (["members only"], []))

    def test_a_faulty_hook_fails_its_requests_and_blocks_no_other(self):
        site = self.serve()
        settings = {"EGRESS_DETECT_BAN": "spider.detect_wrongly", "EGRESS_REQUESTS_PER_LEASE": 1}
        run = self.crawl(site.pages(3), tracebacks=True, **settings)
        self.assertEqual(list(run.failures.values()), ["ValueError"] * 3)

    def test_retry_after_becomes_the_cooldown(self):
        now = datetime.now(timezone.utc)
        date = format_datetime(now + timedelta(hours=5), usegmt=True)
        site = self.serve(first(*((429, {"Retry-After": value}, b"") for value in ("7200", date, "soon"))))
        self.crawl(site.pages(1), RETRY_TIMES=3)
        ends = [datetime.fromisoformat(c["until"].replace("Z", "+00:00")) for c in self.cooldowns(site.host)]
        self.assertEqual(sorted(round((end - now) / timedelta(hours=1)) for end in ends), [0, 2, 5])


class Cache(Case):
    def test_a_cached_ban_is_not_reported_and_is_fetched_again(self):
        site = self.serve(first((403, {}, b"")))
        self.crawl(site.pages(1), HTTPCACHE_ENABLED=True, EGRESS_API="")
        for _ in range(2):
            run = self.crawl(site.pages(1), HTTPCACHE_ENABLED=True)
            self.assertEqual((self.cooldowns(site.host), len(run.pages), len(site.requests)), ([], 1, 2))

    def test_cached_pages_need_no_lease(self):
        site = self.serve()
        self.crawl(site.pages(3), HTTPCACHE_ENABLED=True, ROBOTSTXT_OBEY=True)
        self.ban_fixed_proxies(site.host)
        run = self.crawl(site.pages(3), HTTPCACHE_ENABLED=True, ROBOTSTXT_OBEY=True, EGRESS_PATIENCE=0, EGRESS_WAIT=0)
        self.assertEqual((len(run.pages), run.stats.get("httpcache/hit")), (3, 4))

    def test_a_stale_page_is_revalidated_through_a_proxy(self):
        site = self.serve(first((200, {"ETag": "1", "Cache-Control": "max-age=0"}, b"old"), (304, {}, b"")))
        for _ in range(2):
            policy = "scrapy.extensions.httpcache.RFC2616Policy"
            run = self.crawl(site.pages(1), HTTPCACHE_ENABLED=True, HTTPCACHE_POLICY=policy)
            self.assertEqual((list(run.pages.values()), run.stats["egress/leases"]), (["old"], 1))
