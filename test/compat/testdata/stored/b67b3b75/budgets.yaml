- apiVersion: crawl.example.com/v1alpha1
  kind: Budget
  metadata:
    annotations:
      crawl.example.com/vendor-budget: 20/day
    creationTimestamp: "2027-01-04T03:57:35Z"
    generation: 1
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "257"
    uid: 3babb92f-7c97-422d-9b55-14554d1cb1e3
  spec:
    maxCost: "20"
    period: Day
    selector:
      source: rotating
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: less than 80% of 20 is spent; the Budget refills at 2027-01-05T00:00:00Z
      observedGeneration: 1
      reason: Available
      status: "False"
      type: Exhausted
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: the Budget counts the traffic of every proxy that it covers
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Effective
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: what has been spent survives a restart of the operator
      observedGeneration: 1
      reason: Stored
      status: "True"
      type: Durable
    observedGeneration: 1
    periodStart: "2027-01-04T00:00:00Z"
    spentBytes: 1259
    spentCost: "0.000005036"
- apiVersion: crawl.example.com/v1alpha1
  kind: Budget
  metadata:
    creationTimestamp: "2027-01-04T03:57:38Z"
    generation: 1
    name: team
    namespace: default
    resourceVersion: "226"
    uid: 0ad09ce6-6938-4035-9595-1631609c4671
  spec:
    maxBytes: 50G
    period: Month
    principals:
    - default
    selector:
      pool: secure
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:38Z"
      message: less than 80% of 50G is spent; the Budget refills at 2027-02-01T00:00:00Z
      observedGeneration: 1
      reason: Available
      status: "False"
      type: Exhausted
    - lastTransitionTime: "2027-01-04T03:57:38Z"
      message: the Budget counts the traffic of every proxy that it covers
      observedGeneration: 1
      reason: InUse
      status: "True"
      type: Effective
    - lastTransitionTime: "2027-01-04T03:57:38Z"
      message: what has been spent survives a restart of the operator
      observedGeneration: 1
      reason: Stored
      status: "True"
      type: Durable
    observedGeneration: 1
    periodStart: "2027-01-01T00:00:00Z"
    spentBytes: 0
    spentCost: "0"
