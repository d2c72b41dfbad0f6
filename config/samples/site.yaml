# Describes how to recognize one site's blocks, and how fast to crawl the site. The rules apply to inspected requests through the
# proxies of this namespace. See docs/guides/inspection.md.
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata:
  name: sample-shop
spec:
  hosts: [shop.example, shop-cdn.example]
  rules:
  - match:
      status: [200]
      bodyContains: 'id="captcha"'
    result: banned
  - match:
      status: [302]
      header: {name: Location, contains: /verify}
    result: banned
  - match:
      status: [403]
      pathPrefix: /account/
    result: ok
  cooldown: 30m
  controlPath: /
  rateLimit:
    total: 20/s
    perExit: 30/m
