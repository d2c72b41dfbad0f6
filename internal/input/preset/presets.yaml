# The grammars and error responses of rotating vendors. NO PRESET HAS RUN AGAINST THE REAL VENDOR: each was written from the pages in
# its sources, and is tested only against the examples there.
#
# login says what the credentials of the account look like. rotating becomes spec.rotating of the Proxy, after {minutes} and {seconds}
# have been replaced by maxAge, and {countries} by the codes of ISO 3166-1. limits has what the vendor does not accept.
# checked is the day on which the preset was last compared with the documentation. Never remove a preset: say why it is deprecated.

- name: apify
  checked: "2026-12-28"
  login: groups-GROUP:PASSWORD
  sources: [https://docs.apify.com/platform/proxy/usage]
  # No response for an exhausted account is documented, and the statuses 590 to 599 can be the site's fault.
  rotating:
    username: "{username},session-{id}[,country-{country:upper}]"
    choices: {country: ["*"]}

- name: brightdata
  checked: "2027-01-03"
  login: brd-customer-CUSTOMER-zone-ZONE:PASSWORD
  sources:
    - https://docs.brightdata.com/api-reference/proxy/keep_same_peer_in_session
    - https://docs.brightdata.com/cn/proxy-networks/config-options
    - https://docs.brightdata.com/cn/proxy-networks/errorCatalog
    - https://docs.brightdata.com/scraping-automation/web-unlocker/error-codes
    - https://docs.brightdata.com/general/account/limited-trial-restrictions
  # freeErrors is not set, because an unlocker zone with custom headers or cookies bills every request.
  rotating:
    username: "{username}[-country-{country}]-session-{id}"
    choices: {country: ["*"]}
    errors:
      # The documentation spells the codes both as client_10100 and as client-10100.
      - {meaning: Exhausted, match: {header: {name: x-brd-err-code, contains: "10020"}}}
      - {meaning: Exhausted, match: {header: {name: x-brd-err-code, contains: "10100"}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: "10061"}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: "10062"}}}
      - {meaning: NoExit, match: {header: {name: x-brd-err-code, contains: "30030"}}}
      # The policies with 402 are about a method (policy_20130) or a path in robots.txt (policy_20140).
      - {meaning: RequestRefused, match: {status: [402], header: {name: x-brd-err-code, contains: policy}}}
      - {meaning: RequestRefused, match: {status: [402], header: {name: Proxy-Status, contains: policy}}}
      - {meaning: SiteProhibited, match: {status: [402, 403], header: {name: x-brd-err-code, contains: policy}}}
      # The vendor is replacing its own headers with Proxy-Status. That also has free text, in which a number alone could be a port.
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client_10020}}}
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client-10020}}}
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client_10100}}}
      - {meaning: Exhausted, match: {header: {name: Proxy-Status, contains: client-10100}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client_10061}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client-10061}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client_10062}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: client-10062}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: peer_30030}}}
      - {meaning: NoExit, match: {header: {name: Proxy-Status, contains: peer-30030}}}
      - {meaning: SiteProhibited, match: {status: [402, 403], header: {name: Proxy-Status, contains: policy_}}}
      - {meaning: SiteProhibited, match: {status: [402, 403], header: {name: Proxy-Status, contains: policy-20}}}
      # This text is known only from the vendor's proxy manager.
      - {meaning: NoExit, match: {status: [502], reasonContains: No peers available}}
      # The documentation has this code in both fields.
      - {meaning: AccountLimited, match: {header: {name: x-brd-err-code, contains: "10110"}}}
      - {meaning: AccountLimited, match: {header: {name: x-brd-error-code, contains: "10110"}}}
      # The unlocker marks all its own errors with x-brd-error. Its limits are sr_rate_limit (429) and rate_limit (502).
      - {meaning: SiteLimited, match: {header: {name: x-brd-error-code, contains: rate_limit}}}
      - {meaning: SiteLimited, match: {status: [429], header: {name: x-brd-error}}}
      # The zone's settings or the request itself cause a 400, such as premium.
      - {meaning: RequestRefused, match: {status: [400], header: {name: x-brd-error}}}
      # 407 is left out, because it means wrong credentials.
      - {meaning: NoExit, match: {status: [400, 403, 500, 502, 503, 504], header: {name: x-brd-error}}}

- name: dataimpulse
  checked: "2027-01-01"
  login: USER:PASSWORD
  sources: [https://docs.dataimpulse.com/proxies/parameters/session-id, https://docs.dataimpulse.com/errors]
  limits: {maxAge: 30m}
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
  checked: "2027-01-01"
  login: USER:PASSWORD
  sources:
    - https://docs.iproyal.com/proxies/residential/proxy/rotation
    - https://docs.iproyal.com/proxies/residential/proxy/making-requests/response-codes
  limits: {idLength: 8}
  rotating:
    password: "{password}[_country-{country}]_session-{id}_lifetime-{minutes}m"
    id: {length: 8}
    choices: {country: ["*"]}
    errors:
      - {meaning: NoExit, match: {status: [503, 504]}}

- name: netnut
  checked: "2026-12-29"
  deprecated: news reports say that NetNut's domains were seized in July 2026, so your credentials and traffic may reach someone else
  login: USER:PASSWORD
  sources: [https://help.netnut.io/netnut-documentation/netnut-proxies/residential-proxies/curl-request-parameters]
  limits:
    maxAge: 30m
    maxIDLength: 8
    digitsOnly: true
    countries: {gb: uk}
    usernameParameter: {pattern: "-(res|stc|dc|mob)(_sc)?-[a-z]{2}", example: -res-any}
  rotating:
    username: "{username}-res-{country}-sid-{id}"
    maxAge: 30m
    choices: {country: [any, "{countries}"]} # "*" would admit gb.

- name: oxylabs
  checked: "2027-01-01"
  login: USER:PASSWORD
  sources:
    - https://developers.oxylabs.io/products/proxies/residential-proxies/session-control
    - https://developers.oxylabs.io/products/proxies/residential-proxies/additional-information
  limits: {maxAge: 24h}
  rotating:
    username: "customer-{username}[-cc-{country:upper}]-sessid-{id}-sesstime-{minutes}"
    choices: {country: ["*"]}
    errors:
      - {meaning: Exhausted, match: {status: [407], header: {name: X-Error-Description, contains: traffic limit}}}
      - {meaning: SiteProhibited, match: {status: [403], header: {name: X-Error-Description, contains: restricted target}}}
      - {meaning: NoExit, match: {status: [502, 525]}}

- name: soax
  checked: "2026-12-28"
  login: package-NUMBER:PASSWORD
  sources: [https://helpcenter.soax.com/en/articles/7035059-session-control-for-isp-proxies]
  rotating:
    username: "{username}[-country-{country}]-sessionid-{id}-sessionlength-{seconds}"
    choices: {country: ["*"]}

- name: webshare
  checked: "2027-01-01"
  login: USER:PASSWORD
  sources: [https://apidocs.webshare.io/proxy-connection]
  limits:
    usernameParameter: {pattern: "-(rotate|[0-9]+)$", example: -rotate}
  rotating:
    username: "{username}[-{country}]-{id}"
    # The parameters have no names, so "*" would let a client pass "rotate" or an ID as the country.
    choices: {country: ["{countries}"]}
    errors:
      # The vendor documents the first header name and client_connect_forbidden_host. The rest is known only from customers' code.
      - {meaning: Exhausted, match: {header: {name: X-Webshare-Error-Reason, contains: bandwidthlimit}}}
      - {meaning: Exhausted, match: {header: {name: X-Webshare-Reason, contains: bandwidthlimit}}}
      - {meaning: NoExit, match: {header: {name: X-Webshare-Error-Reason, contains: no_proxies_allocated}}}
      - {meaning: NoExit, match: {header: {name: X-Webshare-Reason, contains: no_proxies_allocated}}}
      - {meaning: SiteProhibited, match: {header: {name: X-Webshare-Error-Reason, contains: client_connect_forbidden_host}}}
      - {meaning: SiteProhibited, match: {header: {name: X-Webshare-Reason, contains: client_connect_forbidden_host}}}

- name: zyte
  checked: "2027-01-03"
  login: "KEY:"
  sources: [https://docs.zyte.com/zyte-api/usage/proxy-mode.html, https://docs.zyte.com/zyte-api/usage/errors.html]
  billsRequests: true
  # Sessions are chosen by a header, which the gateway does not add.
  rotating:
    # A redirect that the vendor follows would get past a token's hosts and robots.txt.
    headers: [{name: Zyte-Disable-Follow-Redirect, value: "true"}]
    freeErrors: true
    # The vendor's HTTP API allows 200 seconds for a page. That is unconfirmed for its proxy mode.
    responseTimeout: 210s
    errors:
      - {meaning: Exhausted, match: {header: {name: Zyte-Error-Type, contains: /auth/account-suspended}}}
      - {meaning: SiteProhibited, match: {status: [451], header: {name: Zyte-Error-Type}}}
      - {meaning: AccountLimited, match: {header: {name: Zyte-Error-Type, contains: /limits/over-user-limit}}}
      # The other limits are for a domain, or are the vendor's own overload (503).
      - {meaning: SiteLimited, match: {status: [429, 503], header: {name: Zyte-Error-Type}}}
      - {meaning: RequestRefused, match: {status: [400], header: {name: Zyte-Error-Type}}}
      # Among these is a ban that the vendor could not get past (520).
      - {meaning: NoExit, match: {header: {name: Zyte-Error-Type}}}
