- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-29T12:48:06Z"
    generation: 1
    name: shop.example
    namespace: default
    resourceVersion: "266"
    uid: 5d2a8420-3171-4332-a433-172c36ca5458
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
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the Site governs all of its hosts
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Ready
    observedGeneration: 1
- apiVersion: crawl.example.com/v1alpha1
  kind: Site
  metadata:
    creationTimestamp: "2026-12-29T12:48:06Z"
    generation: 1
    name: shop.shadowed
    namespace: default
    resourceVersion: "268"
    uid: 2962a0e8-cada-41f1-b397-e44c45b991b8
  spec:
    hosts:
    - shop.example
    passthrough: true
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:06Z"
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
