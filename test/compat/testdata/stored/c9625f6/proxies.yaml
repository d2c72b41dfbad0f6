- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    generation: 1
    name: external
    namespace: crawl
    resourceVersion: "246"
    uid: 08836103-8c9c-4092-b708-7867c1f00725
  spec:
    auth:
      secretRef:
        name: login
    cordoned: true
    endpoint:
      host: 127.0.131.4
      port: 40891
      scheme: http
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the endpoint is given by the spec
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the probe was answered with 204 No Content
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 702665e5980f19b8
    ip: 127.0.131.4
    lastHealthCheckTime: "2026-12-26T08:11:31Z"
    latencyMillis: 2
    observedGeneration: 1
    phase: Ready
    port: 40891
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    name: gcp
    namespace: crawl
    resourceVersion: "240"
    uid: a0d393a7-986c-4484-aad9-633edbb1a829
  spec:
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    mode: Managed
    placement:
      image: projects/debian-cloud/global/images/family/debian-12
      machineType: e2-micro
      zone: us-central1-a
    port: 40891
    provider: cloud
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the probe was answered with 204 No Content
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 127.0.131.1
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-26T08:11:31.405082Z"
    ip: 127.0.131.1
    lastHealthCheckTime: "2026-12-26T08:11:31Z"
    latencyMillis: 1
    observedGeneration: 1
    phase: Ready
    port: 40891
    providerID: projects/project-a/zones/us-central1-a/instances/proxy-uoxljjhonbbx3u27
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    name: gcp-auth
    namespace: crawl
    resourceVersion: "257"
    uid: 90e37af5-89a9-4287-b98a-a4614019a442
  spec:
    auth:
      secretRef:
        name: login
    cloudInit:
      secretRef:
        name: squid
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    mode: Managed
    placement:
      image: projects/debian-cloud/global/images/family/debian-12
      machineType: e2-micro
      zone: us-central1-a
    port: 40891
    provider: cloud
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the probe was answered with 204 No Content
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 702665e5980f19b8
    exitAddress: 127.0.131.2
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-26T08:11:31.445902Z"
    ip: 127.0.131.2
    lastHealthCheckTime: "2026-12-26T08:11:31Z"
    latencyMillis: 0
    observedGeneration: 1
    phase: Ready
    port: 40891
    providerID: projects/project-a/zones/us-central1-a/instances/proxy-mc7cxya3wepufavk
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    name: local
    namespace: crawl
    resourceVersion: "244"
    uid: 7f9df2e4-487e-49b1-8568-b91215c94185
  spec:
    attributes:
      country: de
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    maxConcurrentLeases: 2
    mode: Managed
    port: 41779
    provider: host
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the probe was answered with 204 No Content
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 127.0.132.1
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-26T08:11:31.361503Z"
    ip: 127.0.132.1
    lastHealthCheckTime: "2026-12-26T08:11:31Z"
    latencyMillis: 4
    observedGeneration: 1
    phase: Ready
    port: 41779
    providerID: hosts/host-a/processes/proxy-pbz35vrlrlhmepov
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    finalizers:
    - crawl.example.com/instance
    generation: 1
    name: local-auth
    namespace: crawl
    resourceVersion: "264"
    uid: 11a3f29d-7492-43ea-95c2-52593bbcbaf1
  spec:
    auth:
      secretRef:
        name: login
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    mode: Managed
    port: 41779
    provider: host
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the instance is running
      observedGeneration: 1
      reason: Created
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the probe was answered with 204 No Content
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    credentialRevision: 702665e5980f19b8
    exitAddress: 127.0.132.2
    instance:
      attempt: 1
      ran: true
      requestedAt: "2026-12-26T08:11:31.632266Z"
    ip: 127.0.132.2
    lastHealthCheckTime: "2026-12-26T08:11:31Z"
    latencyMillis: 5
    observedGeneration: 1
    phase: Ready
    port: 41779
    providerID: hosts/host-a/processes/proxy-cyaqzvnoijtzpvvb
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    generation: 1
    name: unconfigured
    namespace: crawl
    resourceVersion: "249"
    uid: d14092c0-229d-41bd-975f-c009e0d694cc
  spec:
    healthCheck:
      interval: 1s
      url: http://127.0.0.1:41457
    mode: Managed
    provider: absent
  status:
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provider "absent" is not configured
      observedGeneration: 1
      reason: ProviderNotConfigured
      status: "False"
      type: Provisioned
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: there is no address to probe
      observedGeneration: 1
      reason: NotProbed
      status: Unknown
      type: Healthy
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: provider "absent" is not configured
      observedGeneration: 1
      reason: ProviderNotConfigured
      status: "False"
      type: Ready
    observedGeneration: 1
    phase: Pending
