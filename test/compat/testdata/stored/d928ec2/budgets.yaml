- apiVersion: crawl.example.com/v1alpha1
  kind: Budget
  metadata:
    creationTimestamp: "2026-12-29T12:48:05Z"
    generation: 1
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "260"
    uid: c17b41dd-7142-40c1-86cb-78305b42a981
  spec:
    maxCost: "20"
    period: Day
    selector:
      source: rotating
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: less than 80% of 20 is spent; the Budget refills at 2026-12-30T00:00:00Z
      observedGeneration: 1
      reason: Available
      status: "False"
      type: Exhausted
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the Budget counts the traffic of every proxy that it covers
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Effective
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: what has been spent survives a restart of the operator
      observedGeneration: 1
      reason: Stored
      status: "True"
      type: Durable
    observedGeneration: 1
    periodStart: "2026-12-29T00:00:00Z"
    spentBytes: 454
    spentCost: "0.000001816"
- apiVersion: crawl.example.com/v1alpha1
  kind: Budget
  metadata:
    creationTimestamp: "2026-12-29T12:48:05Z"
    generation: 1
    name: team
    namespace: default
    resourceVersion: "264"
    uid: d92be22f-5a1b-4a69-9f91-4971832ebb22
  spec:
    maxBytes: 50G
    period: Month
    principals:
    - default
    selector:
      pool: secure
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: less than 80% of 50G is spent; the Budget refills at 2027-01-01T00:00:00Z
      observedGeneration: 1
      reason: Available
      status: "False"
      type: Exhausted
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the Budget counts the traffic of every proxy that it covers
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Effective
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: what has been spent survives a restart of the operator
      observedGeneration: 1
      reason: Stored
      status: "True"
      type: Durable
    observedGeneration: 1
    periodStart: "2026-12-01T00:00:00Z"
    spentBytes: 0
    spentCost: "0"
