# The grammars and error responses of rotating vendors. NO PRESET HAS RUN AGAINST THE REAL VENDOR: each was written from the pages in
# its sources, and is tested only against the examples there.
#
# login says what the credentials of the account look like. rotating becomes spec.rotating of the Proxy, after {minutes} and {seconds}
# have been replaced by maxAge.

- name: apify
  login: groups-GROUP:PASSWORD
  sources: [https://docs.apify.com/platform/proxy/usage]
  # No response for an exhausted account is documented, and the statuses 590 to 599 can be the site's fault.
  rotating:
    username: "{username},session-{id}[,country-{country:upper}]"
    choices: {country: ["*"]}

- name: brightdata
  login: brd-customer-CUSTOMER-zone-ZONE:PASSWORD
  sources:
    - https://docs.brightdata.com/api-reference/proxy/keep_same_peer_in_session
    - https://docs.brightdata.com/cn/proxy-networks/config-options
    - https://docs.brightdata.com/cn/proxy-networks/errorCatalog
  rotating:
    username: "{username}[-country-{country}]-session-{id}"
    choices: {country: ["*"]}
    errors:
      - {meaning: Exhausted, match: {header: {name: x-brd-err-code, contains: client_10020}}}
      - {meaning: Exhausted, match: {header: {name: x-brd-err-code, contains: client_10100}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: client_10061}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: client_10062}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: peer_30030}}}
      - {meaning: SiteProhibited, match: {status: [402, 403], header: {name: x-brd-err-code, contains: policy_}}}
      # The vendor is replacing its own headers with Proxy-Status. These rules assume that the codes stay.
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client_10020}}}
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client_10100}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client_10061}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client_10062}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: peer_30030}}}
      - {meaning: SiteProhibited, match: {status: [402, 403], header: {name: Proxy-Status, contains: policy_}}}
      # This text is known only from the vendor's proxy manager.
      - {meaning: NoExit, match: {status: [502], reasonContains: No peers available}}

- name: dataimpulse
  login: USER:PASSWORD
  sources: [https://docs.dataimpulse.com/proxies/parameters/session-id, https://docs.dataimpulse.com/errors]
  rotating:
    username: "{username}__[cr.{country};]sessid.{id}"
    maxAge: 30m
    choices: {country: ["*"]}
    errors:
      # THREADS_EXHAUSTED only means too many connections at a time.
      - {meaning: Exhausted, match: {status: [407], reasonContains: TRAFFIC_EXHAUSTED}}
      - {meaning: NoExit, match: {status: [503], reasonContains: NO_RAY}}
      - {meaning: SiteProhibited, match: {status: [403], reasonContains: SITE_PERMANENTLY_BLOCKED}}
      - {meaning: SiteProhibited, match: {status: [403], reasonContains: HOST_BLOCKED}}
      - {meaning: SiteProhibited, match: {status: [403], reasonContains: PORT_BLOCKED}}

- name: iproyal
  login: USER:PASSWORD
  sources:
    - https://docs.iproyal.com/proxies/residential/proxy/rotation
    - https://docs.iproyal.com/proxies/residential/proxy/making-requests/response-codes
  rotating:
    password: "{password}[_country-{country}]_session-{id}_lifetime-{minutes}m"
    id: {length: 8}
    choices: {country: ["*"]}
    errors:
      - {meaning: NoExit, match: {status: [503, 504]}}

- name: netnut
  login: USER:PASSWORD
  sources: [https://help.netnut.io/netnut-documentation/netnut-proxies/residential-proxies/curl-request-parameters]
  rotating:
    username: "{username}-res-{country}-sid-{id}"
    maxAge: 30m
    choices: {country: [any, "*"]} # Britain is uk.

- name: oxylabs
  login: USER:PASSWORD
  sources:
    - https://developers.oxylabs.io/products/proxies/residential-proxies/session-control
    - https://developers.oxylabs.io/products/proxies/residential-proxies/additional-information
  rotating:
    username: "customer-{username}[-cc-{country:upper}]-sessid-{id}-sesstime-{minutes}"
    choices: {country: ["*"]}
    errors:
      - {meaning: Exhausted, match: {status: [407], header: {name: X-Error-Description, contains: traffic limit}}}
      - {meaning: SiteProhibited, match: {status: [403], header: {name: X-Error-Description, contains: restricted target}}}
      - {meaning: NoExit, match: {status: [502, 525]}}

- name: soax
  login: package-NUMBER:PASSWORD
  sources: [https://helpcenter.soax.com/en/articles/7035059-session-control-for-isp-proxies]
  rotating:
    username: "{username}[-country-{country}]-sessionid-{id}-sessionlength-{seconds}"
    choices: {country: ["*"]}

- name: webshare
  login: USER:PASSWORD
  sources: [https://apidocs.webshare.io/proxy-connection]
  rotating:
    username: "{username}[-{country}]-{id}"
    choices:
      # The parameters have no names, so "*" would let a client pass "rotate" or an ID as the country. These are the codes of ISO 3166-1.
      country: [
        ad, ae, af, ag, ai, al, am, ao, aq, ar, as, at, au, aw, ax, az, ba, bb, bd, be, bf, bg, bh, bi, bj, bl, bm, bn, bo, bq, br, bs,
        bt, bv, bw, by, bz, ca, cc, cd, cf, cg, ch, ci, ck, cl, cm, cn, co, cr, cu, cv, cw, cx, cy, cz, de, dj, dk, dm, do, dz, ec, ee,
        eg, eh, er, es, et, fi, fj, fk, fm, fo, fr, ga, gb, gd, ge, gf, gg, gh, gi, gl, gm, gn, gp, gq, gr, gs, gt, gu, gw, gy, hk, hm,
        hn, hr, ht, hu, id, ie, il, im, in, io, iq, ir, is, it, je, jm, jo, jp, ke, kg, kh, ki, km, kn, kp, kr, kw, ky, kz, la, lb, lc,
        li, lk, lr, ls, lt, lu, lv, ly, ma, mc, md, me, mf, mg, mh, mk, ml, mm, mn, mo, mp, mq, mr, ms, mt, mu, mv, mw, mx, my, mz, na,
        nc, ne, nf, ng, ni, nl, "no", np, nr, nu, nz, om, pa, pe, pf, pg, ph, pk, pl, pm, pn, pr, ps, pt, pw, py, qa, re, ro, rs, ru,
        rw, sa, sb, sc, sd, se, sg, sh, si, sj, sk, sl, sm, sn, so, sr, ss, st, sv, sx, sy, sz, tc, td, tf, tg, th, tj, tk, tl, tm, tn,
        to, tr, tt, tv, tw, tz, ua, ug, um, us, uy, uz, va, vc, ve, vg, vi, vn, vu, wf, ws, ye, yt, za, zm, zw]
    errors:
      # The vendor documents the first header name and client_connect_forbidden_host. The rest is known only from customers' code.
      - {meaning: Exhausted, match: {header: {name: X-Webshare-Error-Reason, contains: bandwidthlimit}}}
      - {meaning: Exhausted, match: {header: {name: X-Webshare-Reason, contains: bandwidthlimit}}}
      - {meaning: NoExit, match: {header: {name: X-Webshare-Error-Reason, contains: no_proxies_allocated}}}
      - {meaning: NoExit, match: {header: {name: X-Webshare-Reason, contains: no_proxies_allocated}}}
      - {meaning: SiteProhibited, match: {header: {name: X-Webshare-Error-Reason, contains: client_connect_forbidden_host}}}
      - {meaning: SiteProhibited, match: {header: {name: X-Webshare-Reason, contains: client_connect_forbidden_host}}}

- name: zyte
  login: "KEY:"
  sources: [https://docs.zyte.com/zyte-api/usage/proxy-mode.html]
  # Sessions are chosen by a header, which the gateway does not add.
  rotating: {}
