cloud:
- CreatedAt: "2026-12-26T08:09:31.488Z"
  Err: null
  ExitAddress: 127.0.131.2
  ID: projects/project-a/zones/us-central1-a/instances/proxy-mc7cxya3wepufavk
  IP: 127.0.131.2
  Identity: "4611686058022387920"
  Left: false
  Marks:
    attempt: 1
    cluster: 3a21744d8e431d2b2b60
    installation: ace5f68cf153f9f1027c
    name: gcp-auth
    namespace: crawl
    spec: v2-2d37ed55357e363e
    uid: 90e37af5-89a9-4287-b98a-a4614019a442
  Message: ""
  Port: 40891
  State: Running
- CreatedAt: "2026-12-26T08:09:31.426Z"
  Err: null
  ExitAddress: 127.0.131.1
  ID: projects/project-a/zones/us-central1-a/instances/proxy-uoxljjhonbbx3u27
  IP: 127.0.131.1
  Identity: "4611686026346387908"
  Left: false
  Marks:
    attempt: 1
    cluster: 3a21744d8e431d2b2b60
    installation: ace5f68cf153f9f1027c
    name: gcp
    namespace: crawl
    spec: v2-6e327660fa0258d1
    uid: a0d393a7-986c-4484-aad9-633edbb1a829
  Message: ""
  Port: 40891
  State: Running
host:
- CreatedAt: "2026-12-26T08:11:31.404497976Z"
  Err: null
  ExitAddress: 127.0.132.1
  ID: hosts/host-a/processes/proxy-pbz35vrlrlhmepov
  IP: 127.0.132.1
  Identity: 56ba4056-2cc9-4561-8524-e96749c53872
  Left: false
  Marks:
    attempt: 1
    cluster: 3a21744d8e431d2b2b60
    installation: ace5f68cf153f9f1027c
    name: local
    namespace: crawl
    spec: v2-9189cb2f14506ee3
    uid: 7f9df2e4-487e-49b1-8568-b91215c94185
  Message: ""
  Port: 41779
  State: Running
- CreatedAt: "2026-12-26T08:11:31.645165444Z"
  Err: null
  ExitAddress: 127.0.132.2
  ID: hosts/host-a/processes/proxy-cyaqzvnoijtzpvvb
  IP: 127.0.132.2
  Identity: 26852101-fce8-4145-ae6d-59e101e66920
  Left: false
  Marks:
    attempt: 1
    cluster: 3a21744d8e431d2b2b60
    installation: ace5f68cf153f9f1027c
    name: local-auth
    namespace: crawl
    spec: v2-92b9064b1e980838
    uid: 11a3f29d-7492-43ea-95c2-52593bbcbaf1
  Message: ""
  Port: 41779
  State: Running
