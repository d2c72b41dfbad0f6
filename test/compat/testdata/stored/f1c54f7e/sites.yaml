- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:15Z"
    generation: 1
    name: blog.example
    namespace: default
    resourceVersion: "239"
    uid: 5e5fb77b-9bf7-4da5-a568-a66ee30f139b
  spec:
    expect:
    - pathPrefix: /item/
      text: Price
    hosts:
    - blog.example
    learning: Disabled
    streaming: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:15Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:14Z"
    generation: 2
    name: news.example
    namespace: default
    resourceVersion: "237"
    uid: 8c57b02b-5167-44f3-aab9-3175ab58cc8c
  spec:
    hosts:
    - news.example
    insecureSkipVerify: true
    mirror: true
    refuse:
    - image
    - font
    repeatablePosts:
    - /graphql
    robots:
      userAgent: examplebot
    rules:
    - match:
        status:
        - 999
      result: banned
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:14Z"
      message: the Site governs all of its hosts
      observedGeneration: 2
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 2
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:16Z"
    generation: 1
    name: platform
    namespace: default
    resourceVersion: "241"
    uid: 51549f91-4a4e-4cce-b176-b4dbe57236d3
  spec:
    hostsWithHeader:
      contains: platform
      name: Server
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:16Z"
      message: the hosts with this header field are a platform
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:13Z"
    generation: 1
    name: shop.example
    namespace: default
    resourceVersion: "230"
    uid: e0d07b2c-60d9-445b-bac0-0a10f12d58af
  spec:
    controlPath: /
    cooldown: 30m0s
    hosts:
    - shop.example
    maxTier: 1
    maxTries: 3
    rateLimit:
      perExit: 30/m
      total: 20/s
    rules:
    - match:
        bodyContains: captcha
      result: banned
    - match:
        header:
          contains: "yes"
          name: X-Block
      result: banned
    - match:
        status:
        - 503
      result: rate_limited
    - match:
        pathPrefix: /account/
        status:
        - 403
      result: ok
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:13Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:14Z"
    generation: 1
    name: shop.shadowed
    namespace: default
    resourceVersion: "232"
    uid: 97caf922-6329-434a-9f1b-a43f7e6e177e
  spec:
    hosts:
    - shop.example
    passthrough: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:14Z"
      message: the Site shop.example governs shop.example, because its name sorts
        first; remove the host from one of them
      observedGeneration: 1
      reason: Shadowed
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-02T19:59:14Z"
      message: the Site shop.example governs shop.example, because its name sorts
        first; remove the host from one of them
      observedGeneration: 1
      reason: Shadowed
      status: "True"
      type: Reconciling
    observedGeneration: 1
    shadowed:
    - by: shop.example
      host: shop.example
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-02T19:59:16Z"
    generation: 1
    name: unapplied
    namespace: default
    resourceVersion: "243"
    uid: f57f73b3-fe6a-423b-8128-102511b75756
  spec:
    hosts:
    - co.uk
    insecureSkipVerify: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:16Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T19:59:16Z"
      message: spec.insecureSkipVerify does not apply to * or a public suffix, so
        name the sites instead of co.uk
      observedGeneration: 1
      reason: HostTooBroad
      status: "False"
      type: Applied
    observedGeneration: 1
