- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-30T00:40:06Z"
    generation: 2
    name: news.example
    namespace: default
    resourceVersion: "241"
    uid: 3141836b-61bc-4d06-9c86-b6dc8d02c084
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
    - lastTransitionTime: "2026-12-30T00:40:06Z"
      message: the Site governs all of its hosts
      observedGeneration: 2
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 2
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-30T00:40:05Z"
    generation: 1
    name: shop.example
    namespace: default
    resourceVersion: "235"
    uid: 86f0859b-d545-4e9c-ad25-150d1ed9cd33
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
    - lastTransitionTime: "2026-12-30T00:40:05Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-30T00:40:06Z"
    generation: 1
    name: shop.shadowed
    namespace: default
    resourceVersion: "237"
    uid: fd72e36c-5dfe-42e9-8b88-20edf009ab99
  spec:
    hosts:
    - shop.example
    passthrough: true
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:06Z"
      message: the Site shop.example governs shop.example, because its name sorts
        first; remove the host from one of them
      observedGeneration: 1
      reason: Shadowed
      status: "False"
      type: Ready
    observedGeneration: 1
    shadowed:
    - by: shop.example
      host: shop.example
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-30T00:40:06Z"
    generation: 1
    name: unapplied
    namespace: default
    resourceVersion: "243"
    uid: f0199e73-407d-4fb6-a256-5973310a1eb5
  spec:
    hosts:
    - co.uk
    insecureSkipVerify: true
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:06Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-30T00:40:06Z"
      message: spec.insecureSkipVerify does not apply to * or a public suffix, so
        name the sites instead of co.uk
      observedGeneration: 1
      reason: HostTooBroad
      status: "False"
      type: Applied
    observedGeneration: 1
