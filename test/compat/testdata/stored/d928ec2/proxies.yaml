- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25180/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-29T12:48:06Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-028e92d46b
    namespace: default
    resourceVersion: "278"
    uid: 3761e46b-7ea7-48f9-8dba-acbfc296072d
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.101
      port: 25180
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25180/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: a2b405bb7705852e
    exitAddress: 127.0.81.101
    exitObserved: true
    ip: 127.0.81.101
    lastHealthCheckTime: "2026-12-29T12:48:06Z"
    latencyMillis: 9
    observedGeneration: 1
    phase: Ready
    port: 25180
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25180/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-29T12:48:06Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-adca02c85e
    namespace: default
    resourceVersion: "277"
    uid: 2aa19254-658e-4556-a96c-9de70dffa003
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.102
      port: 25180
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25180/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: a2b405bb7705852e
    exitAddress: 127.0.81.102
    exitObserved: true
    ip: 127.0.81.102
    lastHealthCheckTime: "2026-12-29T12:48:06Z"
    latencyMillis: 2
    observedGeneration: 1
    phase: Ready
    port: 25180
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25180/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-29T12:48:06Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-f2baf7dfa0
    namespace: default
    resourceVersion: "276"
    uid: 3e25fd40-f03f-49b1-8340-831c3ed574a0
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.100
      port: 25180
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25180/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:06Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: a2b405bb7705852e
    exitAddress: 127.0.81.100
    exitObserved: true
    ip: 127.0.81.100
    lastHealthCheckTime: "2026-12-29T12:48:06Z"
    latencyMillis: 17
    observedGeneration: 1
    phase: Ready
    port: 25180
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{"attributes":["name"]}'
    creationTimestamp: "2026-12-29T12:48:04Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 2356ab52a08db965
    name: first-456a-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: dc1a699a-4aa7-4a92-b846-20b465b2f725
    resourceVersion: "237"
    uid: 6a82ad40-5551-4119-b9d2-7aa09d76b325
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25180/
    mode: Managed
    port: 25180
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 1e5ccffb71e9d487
    exitAddress: 127.0.81.2
    firstReadyTime: "2026-12-29T12:48:05.224226Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-29T12:48:05.184571Z"
    ip: 127.0.81.2
    lastHealthCheckTime: "2026-12-29T12:48:05Z"
    latencyMillis: 4
    observedGeneration: 1
    phase: Ready
    port: 25180
    providerID: hosts/localhost/processes/proxy-ybq5zuss4kola2kg
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{"attributes":["name"]}'
    creationTimestamp: "2026-12-29T12:48:04Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 2356ab52a08db965
    name: first-456a-2
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: dc1a699a-4aa7-4a92-b846-20b465b2f725
    resourceVersion: "231"
    uid: 758aee84-4db7-43e5-acfb-8f2373cafbfd
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25180/
    mode: Managed
    port: 25180
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:04Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 1e5ccffb71e9d487
    exitAddress: 127.0.81.1
    firstReadyTime: "2026-12-29T12:48:05.003337Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-29T12:48:04.955292Z"
    ip: 127.0.81.1
    lastHealthCheckTime: "2026-12-29T12:48:05Z"
    latencyMillis: 2
    observedGeneration: 1
    phase: Ready
    port: 25180
    providerID: hosts/localhost/processes/proxy-api5r4lvlhdlianr
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-29T12:48:05Z"
    generation: 1
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "261"
    uid: ec3665ba-5309-48bc-a8c3-8d818d7ebc7a
  spec:
    attributes:
      source: rotating
    auth:
      secretRef:
        name: rotating-auth
    endpoint:
      host: 127.0.81.110
      port: 25180
      scheme: http
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25180/
    mode: External
    price:
      perGB: "4"
    rotating:
      choices:
        country:
        - '*'
      errors:
      - match:
          header:
            contains: traffic limit
            name: X-Error-Description
          status:
          - 407
        meaning: Exhausted
      - match:
          header:
            contains: restricted target
            name: X-Error-Description
          status:
          - 403
        meaning: SiteProhibited
      - match:
          status:
          - 502
          - 525
        meaning: NoExit
      username: customer-{username}[-cc-{country:upper}]-sessid-{id}-sesstime-10
    tier: 1
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: f69efaaf13305018
    ip: 127.0.81.110
    lastHealthCheckTime: "2026-12-29T12:48:05Z"
    latencyMillis: 2
    observedGeneration: 1
    phase: Ready
    port: 25180
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{}'
    creationTimestamp: "2026-12-29T12:48:05Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: secure
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 44c2b881489abf22
    name: secure-501d-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: secure
      uid: 89d5b73d-82cb-41f3-8cc6-5e0ea7f37108
    resourceVersion: "252"
    uid: 5df6ee2b-dcce-413d-8aae-51ea021e4589
  spec:
    attributes:
      pool: secure
    auth:
      secretRef:
        name: secure-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25180/
    mode: Managed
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
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-29T12:48:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: a97ef583aa4a5e6f
    exitAddress: 127.0.81.3
    firstReadyTime: "2026-12-29T12:48:05.620223Z"
    instance:
      attempt: 1
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBUTCB96ADAgECAhRxPINzuBZrOP7tyPruDNqtG3tUaTAKBggqhkjOPQQDAjAU
        MRIwEAYDVQQDEwlsb2NhbGhvc3QwHhcNMjYxMjI4MTI0ODA1WhcNMzYxMjI5MTI0
        ODA1WjAUMRIwEAYDVQQDEwlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjOPQMB
        BwNCAAQMk/flVGQpozLwJWvREYifcP2kY2YSsz/kmSZtEgDK4bA8LPel/JinIktP
        9dDmQsGOVu5LdZINKSori1UZbrGqoycwJTAOBgNVHQ8BAf8EBAMCB4AwEwYDVR0l
        BAwwCgYIKwYBBQUHAwEwCgYIKoZIzj0EAwIDSQAwRgIhAKCW+wLedDbIbX2PyGdA
        MAZNmwRgk3fwXAz5NpEX+9PEAiEAiMcjmdsmHFQqTOn/T8XTOv+ZqERYuNcEDCX4
        edemseU=
        -----END CERTIFICATE-----
      ran: true
      requestedAt: "2026-12-29T12:48:05.579046Z"
    ip: 127.0.81.3
    lastHealthCheckTime: "2026-12-29T12:48:05Z"
    latencyMillis: 8
    observedGeneration: 1
    phase: Ready
    port: 25180
    providerID: hosts/localhost/processes/proxy-sdo2asq2fxlropzy
    scheme: https
