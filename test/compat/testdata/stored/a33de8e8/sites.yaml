- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-01T10:43:58Z"
    generation: 1
    name: blog.example
    namespace: default
    resourceVersion: "231"
    uid: 1f77c4c9-6320-461b-9f96-bb8219a4fa6a
  spec:
    expect:
    - pathPrefix: /item/
      text: Price
    hosts:
    - blog.example
    streaming: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:58Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-01T10:43:57Z"
    generation: 2
    name: news.example
    namespace: default
    resourceVersion: "229"
    uid: 6ee180a9-8608-4470-9379-a1f247a13e80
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
    - lastTransitionTime: "2027-01-01T10:43:57Z"
      message: the Site governs all of its hosts
      observedGeneration: 2
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 2
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-01T10:43:57Z"
    generation: 1
    name: shop.example
    namespace: default
    resourceVersion: "223"
    uid: cd74b65c-a151-4146-9b40-2fa56f240e8a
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
    - lastTransitionTime: "2027-01-01T10:43:57Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-01T10:43:57Z"
    generation: 1
    name: shop.shadowed
    namespace: default
    resourceVersion: "225"
    uid: 50ba3de3-fa96-426a-8eed-42a17cb8fd9c
  spec:
    hosts:
    - shop.example
    passthrough: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:57Z"
      message: the Site shop.example governs shop.example, because its name sorts
        first; remove the host from one of them
      observedGeneration: 1
      reason: Shadowed
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-01T10:43:57Z"
      message: the Site shop.example governs shop.example, because its name sorts
        first; remove the host from one of them
      observedGeneration: 1
      reason: Shadowed
      status: "True"
      type: Stalled
    observedGeneration: 1
    shadowed:
    - by: shop.example
      host: shop.example
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2027-01-01T10:43:58Z"
    generation: 1
    name: unapplied
    namespace: default
    resourceVersion: "233"
    uid: bbdc1b6d-d7c4-40a6-93ce-a98ed09ac241
  spec:
    hosts:
    - co.uk
    insecureSkipVerify: true
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:58Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-01T10:43:58Z"
      message: spec.insecureSkipVerify does not apply to * or a public suffix, so
        name the sites instead of co.uk
      observedGeneration: 1
      reason: HostTooBroad
      status: "False"
      type: Applied
    observedGeneration: 1
