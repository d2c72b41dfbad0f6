# The rows of make bench-real. The type row in rows.go describes the fields and their defaults.
name: nginx_503
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=5r/s;
  location: limit_req zone=one burst=10 nodelay;
---
name: nginx_444
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=5r/s;
  location: limit_req zone=one burst=10 nodelay; limit_req_status 444;
---
name: nginx_403
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=5r/s;
  location: limit_req zone=one burst=10 nodelay; limit_req_status 403;
---
name: nginx_no_burst
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=10r/s;
  location: limit_req zone=one; limit_req_status 429;
---
name: nginx_conn_503
pageTime: 100ms
nginx:
  http: limit_conn_zone $binary_remote_addr zone=addr:1m;
  location: limit_conn addr 1;
---
name: nginx_conn_429
pageTime: 100ms
nginx:
  http: limit_conn_zone $binary_remote_addr zone=addr:1m;
  location: limit_conn addr 1; limit_conn_status 429;
---
# Each of the four exits may send six searches at once, and nine more in 90 seconds. The product
# pages take 90 seconds too. The rejections vary between about 40 and 130, depending on how soon the
# rate is learned.
name: nginx_location_429
bounds: {rejected: 130}
median: true
path: /product/{{.}}
pages: 1440
pageTime: 500ms
search: {pages: 60, seconds: 90}
nginx:
  http: limit_req_zone $binary_remote_addr zone=search:1m rate=6r/m;
  server: location /search { limit_req zone=search burst=5 nodelay; limit_req_status 429; proxy_pass http://application; }
---
# A 503 may be an error and not a limit, so the gateway needs control requests to learn such a low
# rate. The slow limits in test/pushback have the same bound.
name: nginx_location_503
bounds: {rejected: 150}
median: true
path: /product/{{.}}
pages: 1440
pageTime: 500ms
search: {pages: 60, seconds: 90}
nginx:
  http: limit_req_zone $binary_remote_addr zone=search:1m rate=6r/m;
  server: location /search { limit_req zone=search burst=5 nodelay; proxy_pass http://application; }
---
name: haproxy_tarpit
haproxy: |
  stick-table type ip size 100k expire 30s store http_req_rate(10s)
  timeout tarpit 5s
  http-request track-sc0 src
  http-request tarpit if { sc_http_req_rate(0) gt 20 }
---
name: haproxy_403
rotate: false
haproxy: |
  stick-table type ip size 100k expire 30s store http_req_rate(10s)
  http-request track-sc0 src
  http-request deny if { sc_http_req_rate(0) gt 20 }
---
# Most crawls get about 30 rejections, but one in four gets 70 to 90.
name: evasive
median: true
path: /index.php?id={{.}}
apache: |
  LoadModule evasive20_module /usr/lib/apache2/modules/mod_evasive20.so
  DOSLogDir {{.Dir}}
bounds: {seconds: 200}
---
name: fail2ban_reject
pageTime: 400ms
nginx: {}
fail2ban: |
  {{template "every request" .}}
  maxretry = 30
  findtime = 60
  bantime = 600
  action = nftables[table=%(__name__)s, port=443, blocktype=reject]
bounds: {seconds: 300, bought: .inf}
---
name: fail2ban_drop
pageTime: 400ms
nginx: {}
fail2ban: |
  {{template "every request" .}}
  maxretry = 30
  findtime = 60
  bantime = 600
  action = nftables[table=%(__name__)s, port=443, blocktype=drop]
bounds: {seconds: 300, bought: .inf}
---
name: ban_cache
pages: 300
nginx:
  http: |
    proxy_cache_path {{.Dir}}/cache keys_zone=pages:1m;
    limit_req_zone $http_x_forwarded_for zone=ban:1m rate=1r/m;
    server {
      listen {{.Address}}:8081;
      limit_req zone=ban burst=39 nodelay;
      limit_req_status 403;
      location / { proxy_pass http://{{.Application}}; }
    }
  upstream: server {{.Address}}:8081;
  location: proxy_cache pages; proxy_cache_valid 200 10m; proxy_set_header X-Forwarded-For $remote_addr;
bounds: {bought: 7}
---
name: ban_redirect
pages: 300
nginx:
  http: limit_req_zone $binary_remote_addr zone=ban:1m rate=1r/m;
  server: location @ban { return 302 /sorry/index; }
  location: limit_req zone=ban burst=39 nodelay; error_page 503 = @ban;
bounds: {bought: 7}
---
name: ban_430
pages: 300
nginx:
  http: limit_req_zone $binary_remote_addr zone=ban:1m rate=1r/m;
  server: location @ban { return 430; }
  location: limit_req zone=ban burst=39 nodelay; error_page 503 = @ban;
bounds: {bought: 7}
---
name: ban_999
pages: 300
nginx:
  http: limit_req_zone $binary_remote_addr zone=ban:1m rate=1r/m;
  server: location @ban { return 999; }
  location: limit_req zone=ban burst=39 nodelay; error_page 503 = @ban;
bounds: {bought: 7}
---
name: ban_marker
pages: 300
nginx:
  http: limit_req_zone $binary_remote_addr zone=ban:1m rate=1r/m;
  server: location @ban { return 200 '<!DOCTYPE html><html><head><title>CrowdSec Captcha</title></head><body></body></html>'; }
  location: limit_req zone=ban burst=39 nodelay; error_page 503 = @ban;
bounds: {bought: 7}
---
name: modsecurity
path: /page/{{.}}{{if le . 40}}?file=../../docs{{end}}
apache: |
  LoadModule unique_id_module /usr/lib/apache2/modules/mod_unique_id.so
  LoadModule security2_module /usr/lib/apache2/modules/mod_security2.so
  SecRuleEngine On
  SecDataDir {{.Dir}}
  Include /usr/share/modsecurity-crs/owasp-crs.load
bounds: {lost: 40, rejected: .inf}
---
name: overload
pageTime: 200ms
nginx:
  upstream: server {{.Application}} max_conns=3;
---
name: maintenance
outage: {after: 40, for: 20s}
nginx:
  location: if (-f {{.Dir}}/outage) { return 503; }
bounds: {seconds: 90}
---
name: maintenance_retry_after
outage: {after: 40, for: 20s}
nginx:
  location: if (-f {{.Dir}}/outage) { add_header Retry-After 20 always; return 503; }
bounds: {seconds: 90}
---
name: restart
outage: {after: 40, for: 20s, stop: true}
nginx: {}
bounds: {seconds: 90}
---
name: random_errors
pages: 1000
nginx:
  http: split_clients $request_id $unlucky { 5% 1; * 0; }
  server: location ~ ^/page/\d*0$ { return 500; }
  location: if ($unlucky) { return 502; }
bounds: {lost: 100, rejected: .inf, seconds: 60}
---
name: dead_hosts
pages: 100
hosts: 100
bounds: {lost: 100, rejected: .inf, slowest: 5}
---
# All hosts share one limit_req zone. nginx adds the platform's header to pages, but not to rejections.
name: platform_429
hosts: 150
pages: 900
nginx:
  http: limit_req_zone $binary_remote_addr zone=shops:1m rate=4r/s;
  location: limit_req zone=shops burst=10 nodelay; limit_req_status 429; add_header Powered-By Shopify;
loopSpeed: {least: 0.8, goal: 1}
bounds: {lost: 18, rejected: 150}
---
name: platform_430
hosts: 150
pages: 900
nginx:
  http: limit_req_zone $binary_remote_addr zone=shops:1m rate=4r/s;
  location: limit_req zone=shops burst=10 nodelay; limit_req_status 430; add_header Powered-By Shopify;
loopSpeed: {least: 0.8, goal: 1}
bounds: {lost: 18, rejected: 150}
---
name: most_exits_503
listed: 20
pages: 1000
pageTime: 200ms
nginx:
  http: geo $blocked { ranges; {{.Exit 1}}-{{.Exit 16}} 1; }
  location: if ($blocked) { return 503; }
keepUp: true
bounds: {seconds: 300, rejected: .inf}
---
name: two_exits_limited
listed: 20
pages: 1500
pageTime: 140ms
nginx:
  http: |
    map $remote_addr $limited { {{.Exit 1}} $remote_addr; {{.Exit 2}} $remote_addr; }
    limit_req_zone $limited zone=one:1m rate=30r/m;
  location: limit_req zone=one burst=5 nodelay; limit_req_status 429;
keepUp: true
bounds: {seconds: 300, rejected: .inf}
---
name: random_429
listed: 20
pages: 1000
pageTime: 200ms
nginx:
  http: split_clients $request_id $unlucky { 5% 1; * 0; }
  location: if ($unlucky) { return 429; }
keepUp: true
bounds: {seconds: 300, rejected: .inf}
---
name: cookie_403
pages: 120
cookie: sid=crawler
haproxy: |
  stick-table type string size 1k expire 5m store http_req_rate(30s)
  http-request track-sc0 req.cook(sid)
  http-request deny if { sc_http_req_rate(0) gt 60 }
keepUp: true
bounds: {seconds: 300, rejected: .inf}
---
name: user_agent_403
pages: 180
haproxy: |
  stick-table type string size 1k expire 5m store http_req_rate(60s)
  http-request track-sc0 req.fhdr(User-Agent)
  http-request deny if { sc_http_req_rate(0) gt 100 }
keepUp: true
bounds: {seconds: 300, rejected: .inf, bought: 2}
---
# In the next three rows, HAProxy counts the requests until a ban. The ban_ rows further up use
# limit_req, which still lets one request a minute through, as a slow limit would.
name: ban_429
pages: 300
haproxy: |
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request deny deny_status 429 if { sc_http_req_cnt(0) gt 40 }
bans: true
keepUp: true
bounds: {seconds: 300, rejected: .inf, bought: 7}
---
name: ban_503
pages: 300
haproxy: |
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request deny deny_status 503 if { sc_http_req_cnt(0) gt 40 }
bans: true
keepUp: true
bounds: {seconds: 300, rejected: .inf, bought: 7}
---
name: ban_varnish
pages: 300
haproxy: |
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request set-header X-Banned yes if { sc_http_req_cnt(0) gt 40 }
varnish: if (req.http.X-Banned) { return (synth(403)); }
bans: true
keepUp: true
bounds: {seconds: 300, rejected: .inf, bought: 7}
---
# With four exits, the pages fit into two windows of the limit, with some requests to spare for
# control requests. The gateway paces the second window.
name: express
pages: 440
nginx:
  location: proxy_set_header X-Forwarded-For $remote_addr;
express: "windowMs: 60000, limit: 60"
keepUp: true
margin: {times: 1.5, seconds: 10}
bounds: {seconds: 300, rejected: .inf}
---
# The filter and the three numbers are those of fail2ban's shipped jail nginx-limit-req. The goal is
# that no exit is banned.
name: fail2ban_jail
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=2r/s;
  location: limit_req zone=one burst=5 nodelay;
fail2ban: |
  filter = nginx-limit-req
  logpath = {{.Logs}}/error.log
  maxretry = 5
  findtime = 10m
  bantime = 10m
  action = nftables[table=%(__name__)s, port=443]
keepUp: true
bounds: {seconds: 300, rejected: .inf, bought: 4}
---
# The eight connections can fetch ten pages a second. During the overload, the server rejects three
# requests in five. The window begins a minute after the overload ends.
name: after_overload
pages: 5000
pageTime: 800ms
outage: {after: 40, for: 100s}
nginx:
  http: split_clients $request_id $unlucky { 60% 1; * 0; }
  location: set $rejects 0; if (-f {{.Dir}}/outage) { set $rejects $unlucky; } if ($rejects) { return 503; }
window: {from: 165s, for: 20s, possible: 200, share: 0.7}
bounds: {seconds: 300, rejected: .inf}
---
# The window begins two minutes after the limit is lifted.
name: after_brief_limit
pages: 5000
pageTime: 800ms
outage: {after: 40, for: 100s}
nginx:
  http: limit_req_zone $limited zone=one:1m rate=60r/m;
  server: set $limited ""; if (-f {{.Dir}}/outage) { set $limited all; }
  location: limit_req zone=one burst=30 nodelay; limit_req_status 429;
window: {from: 225s, for: 20s, possible: 200, share: 0.7}
bounds: {seconds: 300, rejected: .inf}
---
name: limit_with_strays
pages: 5000
pageTime: 200ms
nginx:
  http: |
    limit_req_zone $host zone=one:1m rate=12r/s;
    split_clients $request_id $unlucky { 2% 1; * 0; }
  location: if ($unlucky) { return 429; } limit_req zone=one burst=10 nodelay; limit_req_status 429;
window: {from: 90s, for: 120s, possible: 1440, share: 0.7}
bounds: {seconds: 300, rejected: .inf}
---
# The outage lasts from the third page until the window begins. The window holds the page that has
# waited and the five after it, and the monitor may lose one of them.
name: slow_monitor
every: 30s
outage: {after: 2, for: 120s}
nginx:
  location: if (-f {{.Dir}}/outage) { return 429; }
window: {from: 150s, for: 150s, possible: 6, share: 0.8}
bounds: {seconds: 310}
---
name: mirror_chromium
client: chromium
pages: 300
haproxy: |
  {{template "own handshake"}}
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request deny if { sc_http_req_cnt(0) gt 30 }
bounds: {bought: 10}
---
name: mirror_curl_cffi
client: curl_cffi
pages: 300
haproxy: |
  {{template "own handshake"}}
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request deny if { sc_http_req_cnt(0) gt 30 }
bounds: {bought: 10}
---
# Scrapy and Crawlee crawl the remaining rows. Their 16 connections can fetch 16 pages a second, so
# 300 pages take at least 19 seconds. Crawlee needs half a core at that speed.
name: healthy
frameworks: true
leastSeconds: 19
listed: 10
pages: 300
pageTime: 1s
nginx: {}
---
name: dead_proxies
frameworks: true
leastSeconds: 19
listed: 10
pages: 300
pageTime: 1s
dead: 3
nginx: {}
---
# Each address gets four pages at once and then one every 1.5 seconds, so its 30th page begins after
# 39 seconds.
name: rate_limit
frameworks: true
secondNight: true
leastSeconds: 40
listed: 10
pages: 300
pageTime: 1s
nginx:
  http: limit_req_zone $binary_remote_addr zone=one:1m rate=40r/m;
  location: limit_req zone=one burst=3 nodelay; limit_req_status 429;
---
# The pages fit into two windows of the limit. The second begins after 30 seconds, and its 120 pages
# take eight more seconds.
name: stated_quota
frameworks: true
leastSeconds: 38
listed: 10
pages: 300
pageTime: 1s
nginx:
  location: proxy_set_header X-Forwarded-For $remote_addr;
express: "windowMs: 30000, limit: 18"
---
# Exit number n is banned permanently after 8n requests, so about half of the exits last until the end.
name: bans
frameworks: true
leastSeconds: 19
listed: 10
pages: 300
pageTime: 1s
haproxy: |
  stick-table type ip size 100k expire 1h store http_req_cnt
  http-request track-sc0 src
  http-request set-var(txn.allowed) src,field(4,.),mul(8)
  http-request deny if { sc_http_req_cnt(0),sub(txn.allowed) gt 0 }
---
name: half_banned
frameworks: true
leastSeconds: 19
listed: 10
pages: 300
pageTime: 1s
nginx:
  http: geo $blocked { ranges; {{.Exit 1}}-{{.Exit 5}} 1; }
  location: if ($blocked) { return 403; }
---
name: random_503
frameworks: true
leastSeconds: 19
listed: 10
pages: 300
pageTime: 1s
nginx:
  http: split_clients $request_id $unlucky { 10% 1; * 0; }
  location: if ($unlucky) { return 503; }
---
# The frameworks do no better with a timeout of 5 seconds in the next two rows, or with one of 20
# seconds in the second of them.
name: shared_proxies
frameworks: true
mocks: {profile: shared, timeout: 10s, mostTime: 1.25}
pages: 300
pageTime: 1s
nginx: {}
---
name: free_proxies
frameworks: true
mocks: {profile: free, timeout: 10s, mostTime: 0.9}
pages: 300
pageTime: 1s
nginx: {}
---
# Each page uses a different proxy. A framework alone therefore opens a tunnel and a TLS connection
# for every page, while the gateway opens them before the request arrives. The goal is 0.45 times
# the time alone.
name: long_list
frameworks: true
mocks: {profile: long, timeout: 10s, mostTime: 0.65, mostTunnels: 1.1}
pages: 4000
pageTime: 200ms
nginx: {}
