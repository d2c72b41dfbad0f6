- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T18:16:17Z"
    generation: 1
    name: berlin
    namespace: binary-ggnjr
    resourceVersion: "221"
    uid: 278d5c66-4ff1-4f2c-8597-da7aed9a9454
  spec:
    endpoint:
      host: 127.0.0.1
      port: 38821
      scheme: http
    healthCheck:
      interval: 1s
      observeExit: true
      url: http://127.0.0.1:45331
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T18:16:17Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T18:16:17Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T18:16:17Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 192.0.2.1
    exitObserved: true
    ip: 127.0.0.1
    lastHealthCheckTime: "2027-01-04T18:16:17Z"
    latencyMillis: 6
    observedCountry: de
    observedGeneration: 1
    phase: Ready
    port: 38821
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T18:16:18Z"
    generation: 1
    name: bonn
    namespace: binary-ggnjr
    resourceVersion: "225"
    uid: de840129-f578-4939-9d0c-179958f13fa1
  spec:
    endpoint:
      host: 127.0.0.1
      port: 40437
      scheme: http
    healthCheck:
      interval: 1s
      observeExit: true
      url: http://127.0.0.1:45331
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 192.0.2.2
    exitObserved: true
    ip: 127.0.0.1
    lastHealthCheckTime: "2027-01-04T18:16:18Z"
    latencyMillis: 7
    observedCountry: de
    observedGeneration: 1
    phase: Ready
    port: 40437
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T18:16:18Z"
    generation: 1
    name: delft
    namespace: binary-ggnjr
    resourceVersion: "229"
    uid: 7d5205c7-1685-4c4a-a61e-b68d9c6a631e
  spec:
    endpoint:
      host: 127.0.0.1
      port: 39065
      scheme: http
    healthCheck:
      interval: 1s
      observeExit: true
      url: http://127.0.0.1:45331
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 192.0.2.3
    exitObserved: true
    ip: 127.0.0.1
    lastHealthCheckTime: "2027-01-04T18:16:18Z"
    latencyMillis: 1
    observedCountry: nl
    observedGeneration: 1
    phase: Ready
    port: 39065
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T18:16:18Z"
    generation: 1
    name: states-de
    namespace: binary-ggnjr
    resourceVersion: "237"
    uid: e34bade1-57d4-413d-b3ae-1af6f69edb9a
  spec:
    attributes:
      country: de
    endpoint:
      host: 127.0.0.1
      port: 35943
      scheme: http
    healthCheck:
      interval: 1s
      observeExit: true
      url: http://127.0.0.1:45331
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 192.0.2.5
    exitObserved: true
    ip: 127.0.0.1
    lastHealthCheckTime: "2027-01-04T18:16:18Z"
    latencyMillis: 5
    observedCountry: fr
    observedGeneration: 1
    phase: Ready
    port: 35943
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata:
    creationTimestamp: "2027-01-04T18:16:18Z"
    generation: 1
    name: states-us
    namespace: binary-ggnjr
    resourceVersion: "233"
    uid: 0e47b347-6ca4-4d79-8d75-a2fbdb240f37
  spec:
    attributes:
      country: us
    endpoint:
      host: 127.0.0.1
      port: 35699
      scheme: http
    healthCheck:
      interval: 1s
      observeExit: true
      url: http://127.0.0.1:45331
    mode: External
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the proxy is external and uses spec.endpoint
      observedGeneration: 1
      reason: ExternalEndpoint
      status: "True"
      type: Provisioned
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: the probe returned 200 OK
      observedGeneration: 1
      reason: ProbeSucceeded
      status: "True"
      type: Healthy
    - lastTransitionTime: "2027-01-04T18:16:18Z"
      message: provisioned and healthy
      observedGeneration: 1
      reason: Ready
      status: "True"
      type: Ready
    exitAddress: 192.0.2.4
    exitObserved: true
    ip: 127.0.0.1
    lastHealthCheckTime: "2027-01-04T18:16:18Z"
    latencyMillis: 7
    observedCountry: de
    observedGeneration: 1
    phase: Ready
    port: 35699
