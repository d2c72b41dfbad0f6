- apiVersion: crawl.example.com/v1alpha1
  kind: ProxyPool
  metadata:
    creationTimestamp: "2026-12-29T12:48:04Z"
    finalizers:
    - crawl.example.com/members
    generation: 1
    name: first
    namespace: default
    resourceVersion: "239"
    uid: dc1a699a-4aa7-4a92-b846-20b465b2f725
  spec:
    replicas: 2
    rotation:
      afterBans: 3
    template:
      spec:
        attributes:
          name: pooled
        auth:
          secretRef:
            name: first-auth
        healthCheck:
          interval: 5s
          url: http://127.0.0.1:25180/
        port: 25180
        provider: local
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the desired number of members is Ready
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T12:48:04Z"
      message: every member matches the template
      observedGeneration: 1
      reason: UpToDate
      status: "True"
      type: UpToDate
    - lastTransitionTime: "2026-12-29T12:48:04Z"
      message: no replacement is held back
      observedGeneration: 1
      reason: NotBlocked
      status: "False"
      type: RotationBlocked
    desiredReplicas: 2
    lastOrdinal: 2
    observedGeneration: 1
    placements:
    - name: default
      readyReplicas: 2
      replicas: 2
    readyReplicas: 2
    replicas: 2
    selector: crawl.example.com/pool=first
    updatedReplicas: 2
- apiVersion: crawl.example.com/v1alpha1
  kind: ProxyPool
  metadata:
    creationTimestamp: "2026-12-29T12:48:05Z"
    finalizers:
    - crawl.example.com/members
    generation: 1
    name: secure
    namespace: default
    resourceVersion: "254"
    uid: 89d5b73d-82cb-41f3-8cc6-5e0ea7f37108
  spec:
    replicas: 1
    template:
      spec:
        auth:
          secretRef:
            name: secure-auth
        healthCheck:
          interval: 5s
          url: http://127.0.0.1:25180/
        port: 25180
        price:
          perHour: "0.006"
        provider: local
        tls:
          secretRef:
            name: secure-tls
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the desired number of members is Ready
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: every member matches the template
      observedGeneration: 1
      reason: UpToDate
      status: "True"
      type: UpToDate
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: no replacement is held back
      observedGeneration: 1
      reason: NotBlocked
      status: "False"
      type: RotationBlocked
    desiredReplicas: 1
    lastOrdinal: 1
    observedGeneration: 1
    placements:
    - name: default
      readyReplicas: 1
      replicas: 1
    readyReplicas: 1
    replicas: 1
    selector: crawl.example.com/pool=secure
    updatedReplicas: 1
