- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26917/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-02T19:59:19Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-571e271d47
    namespace: default
    resourceVersion: "258"
    uid: fe720846-a022-4ed8-b450-b72115913b21
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.100
      port: 26917
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26917/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8208ff91f0d7a69f
    exitAddress: 127.0.81.100
    exitObserved: true
    ip: 127.0.81.100
    lastHealthCheckTime: "2027-01-02T19:59:19Z"
    latencyMillis: 17
    observedGeneration: 1
    phase: Ready
    port: 26917
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26917/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-02T19:59:19Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-bd59e592ac
    namespace: default
    resourceVersion: "254"
    uid: a3f57834-ef24-4324-902c-7ab6d78dc04d
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.102
      port: 26917
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26917/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8208ff91f0d7a69f
    exitAddress: 127.0.81.102
    exitObserved: true
    ip: 127.0.81.102
    lastHealthCheckTime: "2027-01-02T19:59:19Z"
    latencyMillis: 12
    observedGeneration: 1
    phase: Ready
    port: 26917
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/imported: '{"attributes":{"country":"de","source":"acme"},"maxLeases":4,"probeURL":"http://127.0.0.1:26917/","probeInterval":5000000000,"observeExit":true,"pricing":{"perRequest":"0.0015"}}'
    creationTimestamp: "2027-01-02T19:59:19Z"
    generation: 1
    labels:
      crawl.example.com/source: acme
    name: acme-c3cf88de27
    namespace: default
    resourceVersion: "255"
    uid: cb8730f1-1771-412d-b7f1-5182aa5215c5
  spec:
    attributes:
      country: de
      source: acme
    auth:
      secretRef:
        name: acme-feb181cd55
    endpoint:
      host: 127.0.81.101
      port: 26917
      scheme: http
    healthCheck:
      interval: 5s
      observeExit: true
      url: http://127.0.0.1:26917/
    maxConcurrentLeases: 4
    mode: External
    price:
      perRequest: "0.0015"
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:19Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 8208ff91f0d7a69f
    exitAddress: 127.0.81.101
    exitObserved: true
    ip: 127.0.81.101
    lastHealthCheckTime: "2027-01-02T19:59:19Z"
    latencyMillis: 16
    observedGeneration: 1
    phase: Ready
    port: 26917
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-02T19:59:05Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 02b57c3f620b5385
      velero.io/exclude-from-backup: "true"
    name: first-a8ad-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 7acb1a27-52aa-42a5-8902-cf02b2b2bad3
    resourceVersion: "188"
    uid: 97947e7d-6f6e-4cde-aa45-a4ca1663d3a0
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26917/
    mode: Managed
    port: 26917
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: d6ceb56be2b80580
    exitAddress: 127.0.81.1
    firstReadyTime: "2027-01-02T19:59:05.436028Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2027-01-02T19:59:05.247586Z"
    ip: 127.0.81.1
    lastHealthCheckTime: "2027-01-02T19:59:05Z"
    latencyMillis: 7
    observedGeneration: 1
    phase: Ready
    port: 26917
    providerID: hosts/localhost/processes/proxy-tjiwdldosxlp2fvl
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: first
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"],"attributes":["name"]}'
    creationTimestamp: "2027-01-02T19:59:05Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: first
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: 02b57c3f620b5385
      velero.io/exclude-from-backup: "true"
    name: first-a8ad-2
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: first
      uid: 7acb1a27-52aa-42a5-8902-cf02b2b2bad3
    resourceVersion: "194"
    uid: c8e115e4-0785-4ec8-9f53-87b778a21a4b
  spec:
    attributes:
      name: pooled
      pool: first
    auth:
      secretRef:
        name: first-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26917/
    mode: Managed
    port: 26917
    provider: local
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:05Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: d6ceb56be2b80580
    exitAddress: 127.0.81.2
    firstReadyTime: "2027-01-02T19:59:05.748283Z"
    instance:
      attempt: 1
      ran: true
      requestedAt: "2027-01-02T19:59:05.613349Z"
    ip: 127.0.81.2
    lastHealthCheckTime: "2027-01-02T19:59:05Z"
    latencyMillis: 7
    observedGeneration: 1
    phase: Ready
    port: 26917
    providerID: hosts/localhost/processes/proxy-2a3fbeaxdlkszumo
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-02T19:59:08Z"
    generation: 2
    labels:
      crawl.example.com/vendor: rotating
    name: rotating
    namespace: default
    resourceVersion: "245"
    uid: 3a2e6e9e-0d0f-46f9-aaa4-883ee5c12d0a
  spec:
    attributes:
      source: rotating
    auth:
      secretRef:
        name: rotating-auth
    endpoint:
      host: 127.0.81.110
      port: 26917
      scheme: http
      siteCA: |
        -----BEGIN CERTIFICATE-----
        MIIBejCCASCgAwIBAgIUMpOid6lWp/a5+inMsa7K6LXUsHMwCgYIKoZIzj0EAwIw
        ITEfMB0GA1UEAxMWZGVtbyBzaXRlIDEyNy4wLjgxLjIwMDAeFw0yNzAxMDIxODU4
        NDhaFw0yODAxMDIxOTU4NDhaMCExHzAdBgNVBAMTFmRlbW8gc2l0ZSAxMjcuMC44
        MS4yMDAwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASAWh2q/Zka6HhVNVLYr8jN
        y8cvStgTfZ1B+Ne52oHt79/XU3bsax/Rwwc5ZAgO/m85OAND2gnfo4Yns/lLHfRl
        ozYwNDATBgNVHSUEDDAKBggrBgEFBQcDATAMBgNVHRMBAf8EAjAAMA8GA1UdEQQI
        MAaHBH8AUcgwCgYIKoZIzj0EAwIDSAAwRQIgfrcpWoHhVc/pj85N21ZSSemnccpX
        mSL1k1su/NOmxOkCIQC3iilFMxahn30w5IBNJLDWX/lvm3fMM3zkG9rL5dOSWw==
        -----END CERTIFICATE-----
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26917/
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
    - lastTransitionTime: "2027-01-02T19:59:08Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 2
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:08Z"
      message: the probe returned 200 OK
      observedGeneration: 2
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:08Z"
      message: provisioned and healthy
      observedGeneration: 2
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 1fdfd2fe2effe08a
    ip: 127.0.81.110
    lastHealthCheckTime: "2027-01-02T19:59:08Z"
    latencyMillis: 1
    observedGeneration: 2
    phase: Ready
    port: 26917
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/excluded-from-backup-by: secure
      crawl.example.com/pool-keys: '{"labels":["velero.io/exclude-from-backup"],"annotations":["crawl.example.com/excluded-from-backup-by"]}'
    creationTimestamp: "2027-01-02T19:59:06Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    labels:
      crawl.example.com/pool: secure
      crawl.example.com/pool-placement: default
      crawl.example.com/pool-template-hash: d8a61f17a8eafc25
      velero.io/exclude-from-backup: "true"
    name: secure-08ff-1
    namespace: default
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: ProxyPool
      name: secure
      uid: baed1196-4c9e-4736-a27d-22b0e4aadb23
    resourceVersion: "209"
    uid: ef9c35e8-47eb-48c2-beea-62800b5eeeff
  spec:
    attributes:
      pool: secure
    auth:
      secretRef:
        name: secure-auth
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26917/
    mode: Managed
    port: 26917
    price:
      perHour: "0.006"
    provider: local
    tls:
      secretRef:
        name: secure-tls
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:07Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:07Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:07Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 2b507995d7153bf3
    exitAddress: 127.0.81.3
    firstReadyTime: "2027-01-02T19:59:07.134717Z"
    instance:
      attempt: 1
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBUDCB96ADAgECAhRdWUPltdmlb8+39fdIZYOAyMgywzAKBggqhkjOPQQDAjAU
        MRIwEAYDVQQDEwlsb2NhbGhvc3QwHhcNMjcwMTAxMTk1OTA2WhcNMzcwMTAyMTk1
        OTA2WjAUMRIwEAYDVQQDEwlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjOPQMB
        BwNCAASKc9UHUf1I1Xw0pJuG/iIRc8qzdTZkV379/OQ194jgDz19YAtCpldTUM5K
        tvm5ziW337zp0ogzq2MD3FrjEfcioycwJTAOBgNVHQ8BAf8EBAMCB4AwEwYDVR0l
        BAwwCgYIKwYBBQUHAwEwCgYIKoZIzj0EAwIDSAAwRQIhAOhCFsW+Xh9Pp4HszuyZ
        TjzbrSd4IleowUrgig0omA+DAiBWBZLg9HSV6e1stOs9ZdNZkPuIrJvsbfJt0oFR
        jI80WA==
        -----END CERTIFICATE-----
      ran: true
      requestedAt: "2027-01-02T19:59:06.981898Z"
    ip: 127.0.81.3
    lastHealthCheckTime: "2027-01-02T19:59:07Z"
    latencyMillis: 13
    observedGeneration: 1
    phase: Ready
    port: 26917
    providerID: hosts/localhost/processes/proxy-lo7shxehpfvabkqi
    scheme: https
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    annotations:
      crawl.example.com/tolerate-outage: "true"
    creationTimestamp: "2027-01-02T19:59:09Z"
    generation: 1
    labels:
      crawl.example.com/vendor: unblocker
    name: unblocker
    namespace: default
    resourceVersion: "225"
    uid: 5b01db86-7997-4a47-b8da-80beb4ea1638
  spec:
    attributes:
      source: unblocker
    auth:
      secretRef:
        name: unblocker-auth
    endpoint:
      host: 127.0.81.110
      port: 26917
      scheme: http
    healthCheck:
      interval: 5s
      url: http://127.0.0.1:26917/
    mode: External
    price:
      perRequest: "0.0015"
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
      headers:
      - name: Vendor-Geolocation
        value: DE
      username: customer-{username}[-cc-{country:upper}]-sessid-{id}-sesstime-10
    tier: 2
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T19:59:09Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-02T19:59:09Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-02T19:59:09Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 2f8fb03b08b3ab93
    ip: 127.0.81.110
    lastHealthCheckTime: "2027-01-02T19:59:09Z"
    latencyMillis: 14
    observedGeneration: 1
    phase: Ready
    port: 26917
