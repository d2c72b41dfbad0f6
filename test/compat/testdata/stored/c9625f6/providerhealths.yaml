- apiVersion: crawl.example.com/v1alpha1
  kind: ProviderHealth
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    generation: 1
    labels:
      crawl.example.com/installation: ace5f68cf153f9f1027c
    name: cloud
    resourceVersion: "258"
    uid: 0fdeadb7-0c15-4212-9d50-7b70d04ea4ef
  status:
    checkedTime: "2026-12-26T08:11:31Z"
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the target is ready
      reason: TargetsReady
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the configuration file's content is in use
      reason: Accepted
      status: "True"
      type: ConfigurationAccepted
    revision: c071df6919eaa52a
    summary: 1/1
    targets:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      latencyMillis: 33
      ready: true
      reason: Reachable
      target: project-a
    targetsReady: 1
    targetsTotal: 1
    type: gcp
- apiVersion: crawl.example.com/v1alpha1
  kind: ProviderHealth
  metadata:
    creationTimestamp: "2026-12-26T08:11:31Z"
    generation: 1
    labels:
      crawl.example.com/installation: ace5f68cf153f9f1027c
    name: host
    resourceVersion: "250"
    uid: 8270b9a6-1d10-4803-ac98-4fc26fe749bc
  status:
    checkedTime: "2026-12-26T08:11:29Z"
    conditions:
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the target is ready
      reason: TargetsReady
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-26T08:11:31Z"
      message: the configuration file's content is in use
      reason: Accepted
      status: "True"
      type: ConfigurationAccepted
    revision: 47d4f8f0fbd8adcb
    summary: 1/1
    targets:
    - details:
        slots: "6"
        slotsFree: "6"
        stateDirFreeMiB: "239438"
      lastTransitionTime: "2026-12-26T08:11:29Z"
      latencyMillis: 0
      ready: true
      reason: Reachable
      target: host-a
    targetsReady: 1
    targetsTotal: 1
    type: local
