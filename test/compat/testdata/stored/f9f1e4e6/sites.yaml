- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    name: books.example
    namespace: default
  spec:
    expect:
    - pathPrefix: /book/
      pattern: class="price">\d|Sold out
    - pathPrefix: /api/
      text: '"results"'
    hosts:
    - books.example
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T19:30:55Z"
      message: the Site governs all of its hosts
      reason: InUse
      status: "True"
      type: Ready
