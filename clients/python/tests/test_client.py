"""The lease client and gateway URLs, against the real operator and gateway."""

import base64
import http.client
import os
from contextlib import closing
from unittest import mock
from urllib.parse import unquote, urlsplit

from rig import API, Case, client

from egress_proxies import ApiError, Client, Gateway, target_of


def exit_of(proxy_url, site):
    """Fetch a page through a proxy and return the address that the site saw."""
    proxy = urlsplit(proxy_url)
    login = base64.b64encode(f"{unquote(proxy.username or '')}:{unquote(proxy.password or '')}".encode())
    with closing(http.client.HTTPConnection(proxy.hostname, proxy.port)) as connection:
        connection.request("GET", site.url + "/", headers={"Proxy-Authorization": b"Basic " + login})
        with connection.getresponse() as response:
            assert response.status == 200, response.read()
    return site.requests[-1].exit


class Leases(Case):
    def test_a_lease_is_used_renewed_reported_and_released(self):
        site = self.serve()
        lease = client.acquire(site.host, selector={"kind": "vendor"}, ttl=600)
        self.addCleanup(client.release, lease)
        exit_of(lease.proxy_url, site)
        for secret in (lease.id, lease.auth[1]):
            self.assertNotIn(secret, repr(lease))
        self.assertGreater(client.renew(lease, 3600).remaining, 600)
        client.report(lease, "rate_limited", cooldown=3600)
        client.release(lease)
        self.assertEqual(self.leases(site.host), [])
        with self.assertRaises(ApiError) as raised:
            client.acquire(site.host, selector={"kind": "vendor"}, wait=0)
        self.assertEqual((raised.exception.code, raised.exception.body["inCooldown"]), ("no_match", 1))

    def test_max_tier_reaches_the_api_even_if_it_is_zero(self):
        with mock.patch.object(client._transport, "exchange", wraps=client._transport.exchange) as exchange:
            lease = client.acquire(selector={"kind": "fixed"}, max_tier=0)
        client.release(lease)
        self.assertEqual(exchange.call_args_list[0].args[2]["maxTier"], 0)
        with self.assertRaisesRegex(ApiError, "maxTier"):
            client.acquire(max_tier=10)

    def test_invalid_arguments_are_named_and_not_shown(self):
        for name, base, token in (
            ("URL", "ftp://h", ""),
            ("URL", "http://u:SECRET@h", ""),
            ("token", API, "SECRET\nx"),
        ):
            with self.assertRaisesRegex(ValueError, name) as raised:
                Client(base, token)
            self.assertNotIn("SECRET", str(raised.exception))

    def test_targets_get_the_spelling_of_the_api(self):
        hosts = ["Shop.Example.", "bücher.example", "[2001:DB8::0:1]", "::ffff:192.0.2.1"]
        expected = ["shop.example", "xn--bcher-kva.example", "2001:db8::1", "192.0.2.1"]
        self.assertEqual([target_of(host) for host in hosts], expected)
        for host in ("", "a..b", "a:80", "http://a"):
            self.assertRaises(ValueError, target_of, host)


class GatewayURLs(Case):
    def test_a_session_keeps_its_exit_until_it_is_banned(self):
        site, gateway = self.serve(), Gateway.from_url(os.environ["EGRESS_GATEWAY"])
        self.assertEqual(client.gateway(gateway.url), gateway)
        self.assertEqual(client.gateway().url, "http://gateway.test:3128")
        rotating = gateway.proxy_url(selector={"kind": "fixed"})
        self.assertGreater(len({exit_of(rotating, site) for _ in range(5)}), 1)
        url = gateway.proxy_url(
            selector={"kind": "fixed"}, session="a", ttl=600, strict=False, wait=5, target=site.host
        )
        [before] = {exit_of(url, site) for _ in range(3)}
        client.report_session("a", "banned")
        self.eventually(lambda: exit_of(url, site) != before)

    def test_repeated_reports_that_name_the_proxy_ban_only_that_one(self):
        site, gateway = self.serve(), Gateway.from_url(os.environ["EGRESS_GATEWAY"])
        url = gateway.proxy_url(selector={"kind": "fixed"}, session="shared")
        banned, proxy = exit_of(url, site), client.session_proxy("shared")
        for _ in range(3):
            client.report_session("shared", "banned", proxy=proxy)
            self.eventually(lambda: exit_of(url, site) != banned)
        self.assertEqual([c["exitAddress"] for c in self.cooldowns(site.host)], [banned])

    def test_parameters_are_merged_and_escaped(self):
        gateway = Gateway.from_url("http://me,attr.country=de,pool=a:p%40ss@[::1]:3128")
        url = gateway.proxy_url(selector={"country": "fr", "ttl": "x", "a/b": "#"}, ttl=5)
        self.assertEqual(url, "http://me,country=fr,pool=a,ttl=5,attr.ttl=x,a%2Fb=%23:p%40ss@[::1]:3128")
        self.assertNotIn("p@ss", repr(gateway))

    def test_inspect_is_a_bare_word_and_differs_from_the_attribute(self):
        plain = Gateway("http://gateway:3128", "me", "p")
        url = plain.proxy_url(inspect=True, selector={"inspect": "x"})
        self.assertEqual(url, "http://me,inspect,inspect=x:p@gateway:3128")
        self.assertEqual(Gateway.from_url(url).proxy_url(), url)
        self.assertEqual(Gateway.from_url(url).proxy_url(inspect=False), "http://me,inspect=x:p@gateway:3128")
        self.assertRaisesRegex(ValueError, "CA is unknown", plain.ssl_context)

    def test_cache_implies_inspect_and_works_with_mirror(self):
        url = Gateway("http://gateway:3128", "me", "p").proxy_url(cache=True)
        self.assertEqual(url, "http://me,cache:p@gateway:3128")
        cached = Gateway.from_url(url)
        self.assertEqual(cached.proxy_url(mirror=True), "http://me,mirror,cache:p@gateway:3128")
        self.assertEqual(cached.proxy_url(cache=False), "http://me,inspect:p@gateway:3128")
        self.assertRaisesRegex(ValueError, "inspect=False", cached.proxy_url, inspect=False, cache=True)

    def test_mirror_implies_inspect(self):
        url = Gateway("http://gateway:3128", "me", "p").proxy_url(mirror=True, selector={"mirror": "x"})
        self.assertEqual(url, "http://me,mirror,mirror=x:p@gateway:3128")
        mirrored = Gateway.from_url(url)
        self.assertEqual(mirrored.proxy_url(), url)
        self.assertEqual(mirrored.proxy_url(inspect=True), url)
        self.assertEqual(mirrored.proxy_url(mirror=False), "http://me,inspect,mirror=x:p@gateway:3128")
        self.assertEqual(mirrored.proxy_url(inspect=False), "http://me,mirror=x:p@gateway:3128")
        self.assertRaisesRegex(ValueError, "inspect=False", mirrored.proxy_url, inspect=False, mirror=True)

    def test_the_ssl_context_trusts_the_operators_ca(self):
        subjects = [str(ca["subject"]) for ca in client.gateway().ssl_context().get_ca_certs()]
        self.assertEqual(sum("egress-proxies inspection CA" in subject for subject in subjects), 1)

    def test_a_value_cannot_add_a_parameter(self):
        gateway = Gateway("http://gateway:3128", "me", "secret")
        for name, value in (("session", "a,b"), ("session", ""), ("namespace", "a:b"), ("selector", {"k": "a,b=c"})):
            self.assertRaises(ValueError, gateway.proxy_url, **{name: value})
        self.assertRaisesRegex(ValueError, "password", Gateway.from_url, "http://gateway:3128")
