"""How a crawl ends when it gets no proxy, against the real operator."""

import signal

from rig import Case, client

FOREVER = {"EGRESS_PATIENCE": 3600, "EGRESS_WAIT": 1}


class Closing(Case):
    def test_without_a_proxy_the_crawl_fails_loudly(self):
        site = self.serve()
        self.ban_fixed_proxies(site.host)
        for cause, settings in {
            "409 no_match": {"EGRESS_PATIENCE": 1, "EGRESS_WAIT": 0, "ROBOTSTXT_OBEY": True},
            "409 no_match: no proxy": {"EGRESS_SELECTOR": {"kind": "none"}},
            "401 unauthorized": {"EGRESS_TOKEN": "wrong"},
        }.items():
            with self.subTest(cause):
                run = self.crawl(site.pages(450), exit_code=1, tracebacks=True, **settings)
                self.assertEqual((run.reason, site.requests), ("egress_no_proxy", []))
                self.assertEqual(set(run.failures.values()), {"NoProxy"})
                self.assertRegex(run.log, f"ERROR: .* no proxy for {site.host}: {cause}")

    def test_a_broad_crawl_can_go_on_with_other_hosts(self):
        banning, other = self.serve(), self.serve()
        self.ban_fixed_proxies(banning.host)
        urls = [*banning.pages(2), other.pages(20)]
        run = self.crawl(urls, exit_code=1, EGRESS_PATIENCE=0, EGRESS_CLOSE_SPIDER=False)
        self.assertEqual((run.reason, len(run.pages), len(run.failures)), ("finished", 20, 2))

    def test_a_job_that_ran_out_of_proxies_resumes_without_loss(self):
        site = self.serve()
        self.ban_fixed_proxies(site.host)
        self.crawl(site.pages(5), exit_code=1, EGRESS_PATIENCE=2, JOBDIR="job")
        run = self.crawl(site.pages(5), EGRESS_SELECTOR={"kind": "vendor"}, JOBDIR="job")
        self.assertEqual(sorted(run.pages), site.pages(5))

    def test_sigint_stops_a_waiting_spider_and_keeps_its_requests(self):
        site = self.serve()
        self.ban_fixed_proxies(site.host)
        process = self.start(site.pages(5), JOBDIR="job", ROBOTSTXT_OBEY=True, **FOREVER)
        self.eventually(lambda: "Waiting for a proxy" in self.log())
        process.send_signal(signal.SIGINT)
        # Scrapy 2.8 logs a traceback for the robots.txt that it did not get.
        self.assertEqual(self.finish(process, tracebacks=True).reason, "shutdown")
        run = self.crawl(site.pages(5), EGRESS_SELECTOR={"kind": "vendor"}, JOBDIR="job")
        self.assertEqual(sorted(run.pages), site.pages(5))

    def test_a_timeout_stops_a_spider_that_waits_for_its_own_lease(self):
        one, two = self.serve(), self.serve()
        urls = [[*one.pages(1), *two.pages(1)]]
        run = self.crawl(urls, EGRESS_SELECTOR={"kind": "vendor"}, EGRESS_TTL=3600, CLOSESPIDER_TIMEOUT=2, **FOREVER)
        self.assertEqual((run.reason, two.requests), ("closespider_timeout", []))
        self.assertEqual(client.call("GET", "/v1/proxies?attr.kind=vendor")["proxies"][0]["activeLeases"], 0)
