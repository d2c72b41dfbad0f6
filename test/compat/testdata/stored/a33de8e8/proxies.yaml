- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25705/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2027-01-01T10:44:00Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-0cb0de3233
    namespace: default
    resourceVersion: "248"
    uid: 693797c7-e5c5-4998-aab3-5f7c20e517c6
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.101
      port: 25705
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25705/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: be93a92773e01d53
    exitAddress: 127.0.81.101
    exitObserved: true
    ip: 127.0.81.101
    lastHealthCheckTime: "2027-01-01T10:44:00Z"
    latencyMillis: 18
    observedGeneration: 1
    phase: Ready
    port: 25705
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25705/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2027-01-01T10:44:00Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-38d535c7dc
    namespace: default
    resourceVersion: "247"
    uid: 700f39b7-bc68-495f-bd71-fc56e4abe213
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.100
      port: 25705
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25705/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: be93a92773e01d53
    exitAddress: 127.0.81.100
    exitObserved: true
    ip: 127.0.81.100
    lastHealthCheckTime: "2027-01-01T10:44:00Z"
    latencyMillis: 11
    observedGeneration: 1
    phase: Ready
    port: 25705
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:25705/","probeInterval":5000000000,"observeExit":true}'
    creationTimestamp: "2027-01-01T10:44:00Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-f7cddcb65b
    namespace: default
    resourceVersion: "245"
    uid: d0332f09-0663-4d7d-8627-03ea573e9d10
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.102
      port: 25705
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:25705/
    maxConcurrentLeases: 4
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:44:00Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: be93a92773e01d53
    exitAddress: 127.0.81.102
    exitObserved: true
    ip: 127.0.81.102
    lastHealthCheckTime: "2027-01-01T10:44:00Z"
    latencyMillis: 40
    observedGeneration: 1
    phase: Ready
    port: 25705
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-01T10:43:51Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 79aecae5ee563b14
      velero.io/exclude-from-backup: "true"
    name: first-e2b0-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 81af5c1a-6c78-4cee-81b3-486a0b617026
    resourceVersion: "187"
    uid: d9c6c99c-777f-479d-bb44-5c2163330bf8
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25705/
    mode: Managed
    port: 25705
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 6c6359c46473073f
    exitAddress: 127.0.81.1
    firstReadyTime: "2027-01-01T10:43:51.555742Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2027-01-01T10:43:51.319987Z"
    ip: 127.0.81.1
    lastHealthCheckTime: "2027-01-01T10:43:51Z"
    latencyMillis: 16
    observedGeneration: 1
    phase: Ready
    port: 25705
    providerID: hosts/localhost/processes/proxy-jjhdob4fazlwhwjn
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-01T10:43:51Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 79aecae5ee563b14
      velero.io/exclude-from-backup: "true"
    name: first-e2b0-2
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 81af5c1a-6c78-4cee-81b3-486a0b617026
    resourceVersion: "193"
    uid: 75ae0b78-e78c-4830-8ce5-d2f2d59d4f16
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25705/
    mode: Managed
    port: 25705
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:43:51Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 6c6359c46473073f
    exitAddress: 127.0.81.2
    firstReadyTime: "2027-01-01T10:43:51.869735Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2027-01-01T10:43:51.690388Z"
    ip: 127.0.81.2
    lastHealthCheckTime: "2027-01-01T10:43:51Z"
    latencyMillis: 13
    observedGeneration: 1
    phase: Ready
    port: 25705
    providerID: hosts/localhost/processes/proxy-6iz3oyh4dlfgpmgz
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-01T10:43:53Z"
    generation: 2
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "237"
    uid: f38ace44-890f-4731-bcfa-6fe529ada7c6
  spec:
    attributes:
      source: rotating
    auth:
      secretRef:
        name: rotating-auth
    endpoint:
      host: 127.0.81.110
      port: 25705
      scheme: http
      siteCA: |
        -----BEGIN CERTIFICATE-----
        MIIBezCCASCgAwIBAgIUa50N8/srGyh/IaCj2tT+O6WA5sYwCgYIKoZIzj0EAwIw
        ITEfMB0GA1UEAxMWZGVtbyBzaXRlIDEyNy4wLjgxLjIwMDAeFw0yNzAxMDEwOTQz
        MzhaFw0yODAxMDExMDQzMzhaMCExHzAdBgNVBAMTFmRlbW8gc2l0ZSAxMjcuMC44
        MS4yMDAwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQAG445J1O+NdIKD15EtRSo
        pGA5lUgz/c+6c0coevqe8KGY3lKnys4X4amc40LJ37UkqYMxyrXz0QMWxZUDmjl3
        ozYwNDATBgNVHSUEDDAKBggrBgEFBQcDATAMBgNVHRMBAf8EAjAAMA8GA1UdEQQI
        MAaHBH8AUcgwCgYIKoZIzj0EAwIDSQAwRgIhAMTD7x3IdNxYlXciEU8ML+yiCcqD
        K9LWe0Q0U8ypxTEpAiEA01m+KJVfQsh4Y++bOWxjPjmAVpFNmoGpP+kWm1jzioc=
        -----END CERTIFICATE-----
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25705/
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
    - lastTransitionTime: "2027-01-01T10:43:53Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 2
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:43:53Z"
      message: the probe returned 200 OK
      observedGeneration: 2
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:43:53Z"
      message: provisioned and healthy
      observedGeneration: 2
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 85ec5f3af05d1066
    ip: 127.0.81.110
    lastHealthCheckTime: "2027-01-01T10:43:53Z"
    latencyMillis: 5
    observedGeneration: 2
    phase: Ready
    port: 25705
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: secure
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"]}'
    creationTimestamp: "2027-01-01T10:43:52Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: secure
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 29e3c0736fff1606
      velero.io/exclude-from-backup: "true"
    name: secure-be60-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: secure
      uid: e9e3d52a-79ba-414e-b32e-c3f52bc96b04
    resourceVersion: "208"
    uid: daf557c5-7b3d-4197-bfd7-7b1af5a97f60
  spec:
    attributes:
      pool: secure
    auth:
      secretRef:
        name: secure-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:25705/
    mode: Managed
    port: 25705
    price:
      perHour: "0.006"
    provider: local
    tls:
      secretRef:
        name: secure-tls
  status:
    conditions:
    - lastTransitionTime: "2027-01-01T10:43:52Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-01T10:43:52Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-01T10:43:52Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 2a72b439200deb10
    exitAddress: 127.0.81.3
    firstReadyTime: "2027-01-01T10:43:52.718095Z"
    instance:
      attempt: 1
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBTzCB96ADAgECAhRjA+iLvjC+owRmHW7xi55y/ZmYEzAKBggqhkjOPQQDAjAU
        MRIwEAYDVQQDEwlsb2NhbGhvc3QwHhcNMjYxMjMxMTA0MzUyWhcNMzcwMTAxMTA0
        MzUyWjAUMRIwEAYDVQQDEwlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjOPQMB
        BwNCAAS6XNrUVmNP2jTyjHHIxa99xaYeqxhkqpIS2ndTlxIwMq8l9AQM2TG+7WyJ
        /l/qE6yjzzDOTDf4EDt30/e8hPlLoycwJTAOBgNVHQ8BAf8EBAMCB4AwEwYDVR0l
        BAwwCgYIKwYBBQUHAwEwCgYIKoZIzj0EAwIDRwAwRAIgGdOqJj5FdmOCKzG+35GO
        Vlz5dkkQqDRXoYLiccXgP0wCIDWB9fBLCawgk6UnTxMbFNwTWrA6BeIv7bbnSjv2
        rFDU
        -----END CERTIFICATE-----
      ran: true
      requestedAt: "2027-01-01T10:43:52.600408Z"
    ip: 127.0.81.3
    lastHealthCheckTime: "2027-01-01T10:43:52Z"
    latencyMillis: 18
    observedGeneration: 1
    phase: Ready
    port: 25705
    providerID: hosts/localhost/processes/proxy-fjca26ohpibefrfy
    scheme: https
