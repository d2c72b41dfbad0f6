- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:28131/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-30T00:40:08Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-2055166599
    namespace: default
    resourceVersion: "257"
    uid: 58d06b3e-106f-4f01-ad78-a3da18ed86ef
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.102
      port: 28131
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:28131/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8b195858c01b6591
    exitAddress: 127.0.81.102
    exitObserved: true
    ip: 127.0.81.102
    lastHealthCheckTime: "2026-12-30T00:40:08Z"
    latencyMillis: 36
    observedGeneration: 1
    phase: Ready
    port: 28131
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:28131/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-30T00:40:08Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-94127f88fe
    namespace: default
    resourceVersion: "253"
    uid: 827c76c8-93ea-4ac9-a93a-8c5ebcc3d291
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.101
      port: 28131
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:28131/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8b195858c01b6591
    exitAddress: 127.0.81.101
    exitObserved: true
    ip: 127.0.81.101
    lastHealthCheckTime: "2026-12-30T00:40:08Z"
    latencyMillis: 3
    observedGeneration: 1
    phase: Ready
    port: 28131
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:28131/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2026-12-30T00:40:08Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-f2d1443015
    namespace: default
    resourceVersion: "254"
    uid: 4bc8261f-661c-4b7e-89c9-3775ee75b8fa
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.100
      port: 28131
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:28131/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:08Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8b195858c01b6591
    exitAddress: 127.0.81.100
    exitObserved: true
    ip: 127.0.81.100
    lastHealthCheckTime: "2026-12-30T00:40:08Z"
    latencyMillis: 11
    observedGeneration: 1
    phase: Ready
    port: 28131
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{"attributes":["name"]}'
    creationTimestamp: "2026-12-30T00:39:59Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 55a4515875f999c0
    name: first-638a-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 4af69241-07ae-4a12-bfcc-c731e6d8f451
    resourceVersion: "198"
    uid: f6993468-1f16-4246-bcbf-afb136ccddde
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:28131/
    mode: Managed
    port: 28131
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 0913dcc8403faa57
    exitAddress: 127.0.81.1
    firstReadyTime: "2026-12-30T00:40:00.130933Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-30T00:39:59.880278Z"
    ip: 127.0.81.1
    lastHealthCheckTime: "2026-12-30T00:40:00Z"
    latencyMillis: 12
    observedGeneration: 1
    phase: Ready
    port: 28131
    providerID: hosts/localhost/processes/proxy-nx3vpzr2gnwt5ami
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{"attributes":["name"]}'
    creationTimestamp: "2026-12-30T00:39:59Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 55a4515875f999c0
    name: first-638a-2
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 4af69241-07ae-4a12-bfcc-c731e6d8f451
    resourceVersion: "204"
    uid: c1cdff7d-1e45-4814-ba2e-24c2e79c5ac5
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:28131/
    mode: Managed
    port: 28131
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:00Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 0913dcc8403faa57
    exitAddress: 127.0.81.2
    firstReadyTime: "2026-12-30T00:40:00.345139Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-30T00:40:00.237246Z"
    ip: 127.0.81.2
    lastHealthCheckTime: "2026-12-30T00:40:00Z"
    latencyMillis: 10
    observedGeneration: 1
    phase: Ready
    port: 28131
    providerID: hosts/localhost/processes/proxy-wxufocj3e45mhcbv
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-30T00:40:01Z"
    generation: 2
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "245"
    uid: 81eb1e23-de9f-4988-98d5-0b074c412ab0
  spec:
    attributes:
      source: rotating
    auth:
      secretRef:
        name: rotating-auth
    endpoint:
      host: 127.0.81.110
      port: 28131
      scheme: http
      siteCA: |
        -----BEGIN CERTIFICATE-----
        MIIBezCCASCgAwIBAgIUPVuYOCaWfBvOyjKy5qq6yMxZmBAwCgYIKoZIzj0EAwIw
        ITEfMB0GA1UEAxMWZGVtbyBzaXRlIDEyNy4wLjgxLjIwMDAeFw0yNjEyMjkyMzM5
        NDZaFw0yNzEyMzAwMDM5NDZaMCExHzAdBgNVBAMTFmRlbW8gc2l0ZSAxMjcuMC44
        MS4yMDAwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASmYcO9zxozF/PsTy9u0CsA
        HI8qmGKedT0ieuw5SdxraWIR1b6eiRhrGUq4zRw4bFd2vbYjS4I0oPnwCzlNrvws
        ozYwNDATBgNVHSUEDDAKBggrBgEFBQcDATAMBgNVHRMBAf8EAjAAMA8GA1UdEQQI
        MAaHBH8AUcgwCgYIKoZIzj0EAwIDSQAwRgIhAKKrKglnFcRIdDlB8KKrQsQFyLbN
        urRGL3DPxaTc/CYhAiEAtHiiXR2dDDHvaN6bxoF2hTf9hDqV3Z2R7FMUOfN+Hv4=
        -----END CERTIFICATE-----
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:28131/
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
    - lastTransitionTime: "2026-12-30T00:40:02Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 2
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:02Z"
      message: the probe returned 200 OK
      observedGeneration: 2
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:02Z"
      message: provisioned and healthy
      observedGeneration: 2
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 963cf223c65a8b90
    ip: 127.0.81.110
    lastHealthCheckTime: "2026-12-30T00:40:02Z"
    latencyMillis: 16
    observedGeneration: 2
    phase: Ready
    port: 28131
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/pool-keys: '{}'
    creationTimestamp: "2026-12-30T00:40:01Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: secure
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: d6b8147663881e70
    name: secure-842c-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: secure
      uid: 825b3199-8090-475e-a886-658d15800442
    resourceVersion: "219"
    uid: 041dc388-9b3d-4a77-a90e-947b7b038de4
  spec:
    attributes:
      pool: secure
    auth:
      secretRef:
        name: secure-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:28131/
    mode: Managed
    port: 28131
    price:
      perHour: "0.006"
    provider: local
    tls:
      secretRef:
        name: secure-tls
  status:
    conditions:
    - lastTransitionTime: "2026-12-30T00:40:01Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-30T00:40:01Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-30T00:40:01Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 5b3d5b453caffb55
    exitAddress: 127.0.81.3
    firstReadyTime: "2026-12-30T00:40:01.460985Z"
    instance:
      attempt: 1
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBUTCB96ADAgECAhR9CH/JA21QpAMAimraioYAF6VEETAKBggqhkjOPQQDAjAU
        MRIwEAYDVQQDEwlsb2NhbGhvc3QwHhcNMjYxMjI5MDA0MDAwWhcNMzYxMjMwMDA0
        MDAwWjAUMRIwEAYDVQQDEwlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjOPQMB
        BwNCAASjNa6SeVu0n6oHub+OyKTVN6Hcfg1WW4GUyb4Nm3kKrii7z4UwaezrWPyu
        tx7D4B53kSJ09byR8j7e9y4Jfvp7oycwJTAOBgNVHQ8BAf8EBAMCB4AwEwYDVR0l
        BAwwCgYIKwYBBQUHAwEwCgYIKoZIzj0EAwIDSQAwRgIhALoE9NrGkEs8K3qs+3jC
        aNkF786aTWXYGYMLWTCykdCRAiEAzAwY07FOuVFG/whJ/c2Z1/qoT0RFuhZCdF9h
        ongnJdQ=
        -----END CERTIFICATE-----
      ran: true
      requestedAt: "2026-12-30T00:40:01.315153Z"
    ip: 127.0.81.3
    lastHealthCheckTime: "2026-12-30T00:40:01Z"
    latencyMillis: 16
    observedGeneration: 1
    phase: Ready
    port: 28131
    providerID: hosts/localhost/processes/proxy-op54qjhirz5g63ux
    scheme: https
