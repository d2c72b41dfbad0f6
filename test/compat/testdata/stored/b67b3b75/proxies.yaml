- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26699/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-04T03:57:40Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-3212e45be5
    namespace: default
    resourceVersion: "254"
    uid: 6b34aeda-4718-4dae-adee-d35657b3c422
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.100
      port: 26699
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26699/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 7e0a51d214288e51
    exitAddress: 127.0.81.100
    exitObserved: true
    ip: 127.0.81.100
    lastHealthCheckTime: "2027-01-04T03:57:40Z"
    latencyMillis: 14
    observedGeneration: 1
    phase: Ready
    port: 26699
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26699/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-04T03:57:40Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-8d1468685e
    namespace: default
    resourceVersion: "250"
    uid: 66c60254-654c-4c1f-b739-80d466f35dca
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.102
      port: 26699
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26699/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 7e0a51d214288e51
    exitAddress: 127.0.81.102
    exitObserved: true
    ip: 127.0.81.102
    lastHealthCheckTime: "2027-01-04T03:57:40Z"
    latencyMillis: 7
    observedGeneration: 1
    phase: Ready
    port: 26699
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26699/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-04T03:57:40Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-944eafa36a
    namespace: default
    resourceVersion: "253"
    uid: cf9d40c7-8877-4dd4-aa60-214ba06e390d
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.101
      port: 26699
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26699/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:40Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 7e0a51d214288e51
    exitAddress: 127.0.81.101
    exitObserved: true
    ip: 127.0.81.101
    lastHealthCheckTime: "2027-01-04T03:57:40Z"
    latencyMillis: 7
    observedGeneration: 1
    phase: Ready
    port: 26699
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-check-hash: a64d0657a17ddae4
      crawl.example.com/pool-fields-hash: 1e3715ddfdb76f5f
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-04T03:57:34Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 20c9b4573d1f4b4d
      velero.io/exclude-from-backup: "true"
    name: first-b220-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 69ade91a-1fcd-46dc-9c6c-2cff25d6ed78
    resourceVersion: "187"
    uid: 2045fa04-d1b8-4ddf-84d2-b69ad2280d3a
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26699/
    mode: Managed
    port: 26699
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 5216d809c8e5fd0b
    exitAddress: 127.0.81.1
    firstReadyTime: "2027-01-04T03:57:34.674095Z"
    instance:
      attempt: 1
      observedBy: a4caea06d3814f994353
      ran: true
      requestedAt: "2027-01-04T03:57:34.616454Z"
    ip: 127.0.81.1
    lastHealthCheckTime: "2027-01-04T03:57:34Z"
    latencyMillis: 2
    observedGeneration: 1
    phase: Ready
    port: 26699
    providerID: hosts/localhost/processes/proxy-3aqa45ugmocjh5xr
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-check-hash: a64d0657a17ddae4
      crawl.example.com/pool-fields-hash: 1e3715ddfdb76f5f
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-04T03:57:34Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 20c9b4573d1f4b4d
      velero.io/exclude-from-backup: "true"
    name: first-b220-2
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 69ade91a-1fcd-46dc-9c6c-2cff25d6ed78
    resourceVersion: "193"
    uid: 8f744070-db54-437b-a3be-9c43008d842b
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26699/
    mode: Managed
    port: 26699
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:34Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 5216d809c8e5fd0b
    exitAddress: 127.0.81.2
    firstReadyTime: "2027-01-04T03:57:34.884507Z"
    instance:
      attempt: 1
      observedBy: a4caea06d3814f994353
      ran: true
      requestedAt: "2027-01-04T03:57:34.823975Z"
    ip: 127.0.81.2
    lastHealthCheckTime: "2027-01-04T03:57:34Z"
    latencyMillis: 7
    observedGeneration: 1
    phase: Ready
    port: 26699
    providerID: hosts/localhost/processes/proxy-xeznpv4riltlm7ig
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T03:57:35Z"
    generation: 2
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "242"
    uid: bc907cb7-6d2d-43e5-a836-58c4c72954b1
  spec:
    attributes:
      source: rotating
    auth:
      secretRef:
        name: rotating-auth
    endpoint:
      host: 127.0.81.110
      port: 26699
      scheme: http
      siteCA: |
        -----BEGIN CERTIFICATE-----
        MIIBejCCASCgAwIBAgIUPprFT805NYzkUI3JwXmJm7sYoDAwCgYIKoZIzj0EAwIw
        ITEfMB0GA1UEAxMWZGVtbyBzaXRlIDEyNy4wLjgxLjIwMDAeFw0yNzAxMDQwMjU3
        MjdaFw0yODAxMDQwMzU3MjdaMCExHzAdBgNVBAMTFmRlbW8gc2l0ZSAxMjcuMC44
        MS4yMDAwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQL9N/1iQp5Nke0WOmk1xdG
        4dyTwFMIdMgO+a0AlrodqqJSfG7+zeD07dHMMoSF1FyPSIDX4WiTeldz7/+cYQlY
        ozYwNDATBgNVHSUEDDAKBggrBgEFBQcDATAMBgNVHRMBAf8EAjAAMA8GA1UdEQQI
        MAaHBH8AUcgwCgYIKoZIzj0EAwIDSAAwRQIhAIz5d7fMuyMG5CrJyUAzODrxYaNc
        D/NPBsMMGEqH26tZAiA9sEfuEUmjKx/aNIGZdTbANGL1NPLYgs0TwvdMtsYjEw==
        -----END CERTIFICATE-----
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26699/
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
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 2
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: the probe returned 200 OK
      observedGeneration: 2
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: provisioned and healthy
      observedGeneration: 2
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 3c8700ba8d6bdff1
    ip: 127.0.81.110
    lastHealthCheckTime: "2027-01-04T03:57:35Z"
    latencyMillis: 2
    observedGeneration: 2
    phase: Ready
    port: 26699
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: secure
      crawl.example.com/pool-check-hash: a64d0657a17ddae4
      crawl.example.com/pool-fields-hash: 8376a0e7645269c4
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"]}'
    creationTimestamp: "2027-01-04T03:57:35Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: secure
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: d3abe9ad2b8f8331
      velero.io/exclude-from-backup: "true"
    name: secure-f0d2-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: secure
      uid: 2d7e783b-e612-4828-bf85-29aaa501c854
    resourceVersion: "208"
    uid: 3c629a20-0191-4bf2-a4cd-697ecad714a5
  spec:
    attributes:
      pool: secure
    auth:
      secretRef:
        name: secure-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26699/
    mode: Managed
    port: 26699
    price:
      perHour: "0.006"
    provider: local
    tls:
      secretRef:
        name: secure-tls
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:35Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: a8cf3eca7b565483
    exitAddress: 127.0.81.3
    firstReadyTime: "2027-01-04T03:57:35.469556Z"
    instance:
      attempt: 1
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBUDCB96ADAgECAhQ5bWvGU3b3V1y4Vc2mEbCbqLJeqjAKBggqhkjOPQQDAjAU
        MRIwEAYDVQQDEwlsb2NhbGhvc3QwHhcNMjcwMTAzMDM1NzM1WhcNMzcwMTA0MDM1
        NzM1WjAUMRIwEAYDVQQDEwlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjOPQMB
        BwNCAATV9D5kIs8sdXLxLM0GujitOnmd+T3ZEwVV3/uE1JBtuSx/p0XpBItHCz+h
        xFac/kvOGumHqX7Ndp3davDUHP2WoycwJTAOBgNVHQ8BAf8EBAMCB4AwEwYDVR0l
        BAwwCgYIKwYBBQUHAwEwCgYIKoZIzj0EAwIDSAAwRQIgMW0u82HNZiSFUlYkEvfU
        0a6Q9fyzmda/1ij4cDnBZiACIQDN/cFgkv25P3YrGhaqjzzdVsqSXMGTJbmLLr46
        jj9V9Q==
        -----END CERTIFICATE-----
      observedBy: a4caea06d3814f994353
      ran: true
      requestedAt: "2027-01-04T03:57:35.407029Z"
    ip: 127.0.81.3
    lastHealthCheckTime: "2027-01-04T03:57:35Z"
    latencyMillis: 13
    observedGeneration: 1
    phase: Ready
    port: 26699
    providerID: hosts/localhost/processes/proxy-zmge2rhjynk5a3fq
    scheme: https
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/tolerate-outage: "true"
    creationTimestamp: "2027-01-04T03:57:36Z"
    generation: 1
    labels:
      crawl.example.com/vendor: unblocker
    name: unblocker
    namespace: default
    resourceVersion: "224"
    uid: f12d7b51-47df-482c-805f-a3d68a91a25f
  spec:
    attributes:
      source: unblocker
    auth:
      secretRef:
        name: unblocker-auth
    endpoint:
      host: 127.0.81.110
      port: 26699
      scheme: http
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26699/
    mode: External
    price:
      perRequest: "0.0015"
    rotating:
      choices:
        country:
        - '*'
      errors:
      - match:
          status:
          - 429
        meaning: AccountLimited
      - match:
          status:
          - 503
        meaning: SiteLimited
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
      freeErrors: true
      headers:
      - name: Vendor-Geolocation
        value: DE
      responseTimeout: 3m0s
      username: customer-{username}[-cc-{country:upper}]-sessid-{id}-sesstime-10
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:57:36Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T03:57:36Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T03:57:36Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 63d397cdcec0c47f
    ip: 127.0.81.110
    lastHealthCheckTime: "2027-01-04T03:57:36Z"
    latencyMillis: 5
    observedGeneration: 1
    phase: Ready
    port: 26699
