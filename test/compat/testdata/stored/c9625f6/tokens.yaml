tokens:
  - name: shop-crawler
    token: sample-token-of-the-shop
    namespaces: [crawl]
    selector: {team: shop}
  - name: everything
    token: sample-token-without-limits
