"""Faults that the real operator does not produce on demand. The API is scripted, and proxies answer for the site."""

import json
import threading

from rig import LIMIT, Case, page

from egress_proxies import ApiError, Cancellation, CancelledError, Client


def error(status, code, headers=None, **fields):
    return status, headers or {}, json.dumps({"error": code, "message": "scripted", **fields}).encode()


def grant(lease_id, proxy_url, epoch="first", password=None, ttl=300):
    proxy = {"namespace": "ns", "name": "p", "url": proxy_url}
    if password:
        proxy["auth"] = {"username": "u", "password": password}
    return 201, {}, json.dumps({"leaseID": lease_id, "ttlSeconds": ttl, "epoch": epoch, "proxy": proxy}).encode()


class Faults(Case):
    def api(self, *script, renewal=None):
        """Start an API that answers requests for a lease from a script."""
        left = list(script)

        def respond(request):
            if request.path == "/v1/leases":
                return left.pop(0) if left else error(409, "no_match")
            return renewal if request.path.endswith("/renew") else (204, {}, b"")

        return self.serve(respond)

    def test_a_wrong_setting_stops_the_start_and_is_named(self):
        wrong = {"EGRESS_RESULTS": {"403": "ban"}, "EGRESS_SELECTOR": "pool=de", "TWISTED_REACTOR_ENABLED": False}
        for name, value in wrong.items():
            process = self.start(["http://site.test/"], EGRESS_API=self.api().url, **{name: value})
            self.assertNotEqual(process.wait(LIMIT), 0)
            self.assertIn(f"{name} must", self.log())

    def test_an_old_scrapy_sends_no_password_to_the_next_proxy(self):
        a, b, c = self.serve(lambda _: (403, {}, b"")), self.serve(lambda _: (403, {}, b"")), self.serve()
        api = self.api(grant("1", a.url, password="a"), grant("2", b.url, password="b"), grant("3", c.url))
        middlewares = {
            "egress_proxies.scrapy.LeaseMiddleware": 740,
            "scrapy.downloadermiddlewares.httpproxy.HttpProxyMiddleware": None,
            "spider.OldHttpProxyMiddleware": 750,
        }
        self.crawl(["http://site.test/"], EGRESS_API=api.url, DOWNLOADER_MIDDLEWARES=middlewares)
        sent = [proxy.requests[0].headers["Proxy-Authorization"] for proxy in (a, b, c)]
        self.assertEqual(sent, ["Basic dTph", "Basic dTpi", None])

    def test_a_new_epoch_ends_the_older_leases(self):
        old, new = self.serve(), self.serve()
        api = self.api(grant("1", old.url), grant("2", new.url, "second"), grant("3", new.url, "second"))
        run = self.crawl([["http://one.test./a", "http://two.test/b", "http://one.test/c"]], EGRESS_API=api.url)
        self.assertEqual((len(old.requests), len(new.requests), run.stats["egress/epochs"]), (1, 2, 1))
        self.assertEqual(json.loads(api.requests[0].body)["target"], "one.test")
        self.assertEqual({r.path for r in api.requests if r.method == "DELETE"}, {"/v1/leases/2", "/v1/leases/3"})

    def test_a_lease_that_cannot_be_renewed_gets_no_further_request(self):
        def after_the_renewal(_request):
            self.eventually(lambda: "was not renewed" in self.log())
            return page()

        old, new = self.serve(after_the_renewal), self.serve()
        api = self.api(grant("1", old.url), grant("2", new.url), renewal=error(409, "draining"))
        self.crawl([["http://one.test/a", "http://one.test/b"]], EGRESS_API=api.url, EGRESS_TTL=3)
        self.assertEqual((len(old.requests), len(new.requests)), (1, 1))

    def test_a_dead_proxy_is_replaced_and_not_reported(self):
        api = self.api(grant("1", self.serve(lambda _: None).url), grant("2", self.serve().url))
        run = self.crawl(["http://one.test/"], EGRESS_API=api.url)
        self.assertEqual((len(run.pages), [r for r in api.requests if r.path.endswith("/report")]), (1, []))

    def test_acquire_keeps_its_key_and_body_until_the_api_has_decided(self):
        busy = error(409, "no_match", {"Retry-After": "1"}, considered=0)
        api, retried = self.api(None, error(503, "not_leader"), busy, grant("1", "http://p:1")), []
        Client(api.url).acquire(wait=LIMIT, on_retry=retried.append)
        tries = [(r.headers["Idempotency-Key"], r.body) for r in api.requests]
        self.assertEqual([t == tries[0] for t in tries], [True, True, True, False])
        self.assertEqual(retried[-1].retry_after, 1)

    def test_cancelling_ends_a_call_that_gets_no_response(self):
        cancellation, ended = Cancellation(), threading.Event()

        def hang(_request):
            cancellation.cancel()
            ended.wait()

        api = self.serve(hang)
        self.addCleanup(ended.set)
        with self.assertRaises(CancelledError):
            Client(api.url, timeout=3600).acquire(cancellation=cancellation)

    def test_a_redirect_does_not_take_the_token_along(self):
        other = self.serve()
        api = self.serve(lambda _: (302, {"Location": other.url}, b""))
        with self.assertRaises(ApiError):
            Client(api.url, "secret").call("GET", "/v1/proxies")
        self.assertEqual(other.requests, [])

    def test_an_invalid_response_is_an_os_error(self):
        for body, message in ((b"<html>", "JSON object"), (b"[" * 100_000, "JSON object"), (b"{}", "field proxy")):
            with self.assertRaisesRegex(OSError, message):
                Client(self.api((201, {}, body)).url).acquire(wait=0)
