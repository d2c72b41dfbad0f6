- cpuPlatform: Intel Broadwell
  creationTimestamp: "2026-12-26T01:09:31.488-07:00"
  description: crawl.example.com/proxy crawl/gcp-auth
  disks:
  - autoDelete: true
    boot: true
    deviceName: persistent-disk-0
    diskSizeGb: "10"
    index: 0
    kind: compute#attachedDisk
    mode: READ_WRITE
    source: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/disks/proxy-mc7cxya3wepufavk
    type: PERSISTENT
  fingerprint: ypYapP3weYs=
  id: "4611686058022387920"
  kind: compute#instance
  labelFingerprint: Q-McAPomEYQ=
  labels:
    proxy-operator-address: external
    proxy-operator-attempt: "1"
    proxy-operator-cluster: 3a21744d8e431d2b2b60
    proxy-operator-installation: ace5f68cf153f9f1027c
    proxy-operator-managed: "true"
    proxy-operator-port: "40891"
    proxy-operator-spec: v2-2d37ed55357e363e
    proxy-operator-uid: 90e37af5-89a9-4287-b98a-a4614019a442
  lastStartTimestamp: "2026-12-26T01:09:31.488-07:00"
  machineType: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/machineTypes/e2-micro
  metadata:
    fingerprint: 3MRl9xtFfCM=
    items:
    - key: user-data
      value: |
        #cloud-config
        runcmd: ['install-proxy 40891 crawler sample-password']
    kind: compute#metadata
  name: proxy-mc7cxya3wepufavk
  networkInterfaces:
  - accessConfigs:
    - kind: compute#accessConfig
      name: External NAT
      natIP: 127.0.131.2
      networkTier: PREMIUM
      type: ONE_TO_ONE_NAT
    kind: compute#networkInterface
    name: nic0
    network: https://www.googleapis.com/compute/v1/projects/project-a/global/networks/default
    networkIP: 10.128.0.7
  scheduling:
    automaticRestart: true
    onHostMaintenance: MIGRATE
    provisioningModel: STANDARD
  selfLink: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/instances/proxy-mc7cxya3wepufavk
  status: RUNNING
  tags:
    fingerprint: s8nqYfB0958=
    items:
    - egress-proxy
  zone: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a
- cpuPlatform: Intel Broadwell
  creationTimestamp: "2026-12-26T01:09:31.426-07:00"
  description: crawl.example.com/proxy crawl/gcp
  disks:
  - autoDelete: true
    boot: true
    deviceName: persistent-disk-0
    diskSizeGb: "10"
    index: 0
    kind: compute#attachedDisk
    mode: READ_WRITE
    source: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/disks/proxy-uoxljjhonbbx3u27
    type: PERSISTENT
  fingerprint: X3mCXdxgDGY=
  id: "4611686026346387908"
  kind: compute#instance
  labelFingerprint: r1VAQ-EDNkU=
  labels:
    proxy-operator-address: external
    proxy-operator-attempt: "1"
    proxy-operator-cluster: 3a21744d8e431d2b2b60
    proxy-operator-installation: ace5f68cf153f9f1027c
    proxy-operator-managed: "true"
    proxy-operator-port: "40891"
    proxy-operator-spec: v2-6e327660fa0258d1
    proxy-operator-uid: a0d393a7-986c-4484-aad9-633edbb1a829
  lastStartTimestamp: "2026-12-26T01:09:31.426-07:00"
  machineType: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/machineTypes/e2-micro
  metadata:
    fingerprint: HzpAn1R_nnA=
    kind: compute#metadata
  name: proxy-uoxljjhonbbx3u27
  networkInterfaces:
  - accessConfigs:
    - kind: compute#accessConfig
      name: External NAT
      natIP: 127.0.131.1
      networkTier: PREMIUM
      type: ONE_TO_ONE_NAT
    kind: compute#networkInterface
    name: nic0
    network: https://www.googleapis.com/compute/v1/projects/project-a/global/networks/default
    networkIP: 10.128.0.3
  scheduling:
    automaticRestart: true
    onHostMaintenance: MIGRATE
    provisioningModel: STANDARD
  selfLink: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a/instances/proxy-uoxljjhonbbx3u27
  status: RUNNING
  tags:
    fingerprint: s8nqYfB0958=
    items:
    - egress-proxy
  zone: https://www.googleapis.com/compute/v1/projects/project-a/zones/us-central1-a
