Instance:
  CreatedAt: "2026-12-26T08:11:28Z"
  Err: null
  ExitAddress: ""
  ID: released-namespace/proxy-chszj5ebswgbbyyb
  IP: 10.1.0.2
  Identity: 9efeac0b-b76e-4394-b425-1c814b6d5065
  Left: false
  Marks:
    attempt: 1
    cluster: cluster-a
    installation: kubernetes-test
    name: exit-1
    namespace: released-namespace
    spec: v1-0123456789abcdef
    uid: 00000000-0000-4000-8000-000000000001
  Message: ""
  Port: 3128
  State: Running
Pod:
  metadata:
    annotations:
      proxy-operator-credentials: r1
      proxy-operator-name: exit-1
      proxy-operator-namespace: released-namespace
      proxy-operator-spec: v1-0123456789abcdef
    creationTimestamp: "2026-12-26T08:11:28Z"
    generation: 1
    labels:
      proxy-operator-attempt: "1"
      proxy-operator-cluster: cluster-a
      proxy-operator-installation: kubernetes-test
      proxy-operator-managed: "true"
      proxy-operator-uid: 00000000-0000-4000-8000-000000000001
    name: proxy-chszj5ebswgbbyyb
    namespace: released-namespace
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      controller: true
      kind: Proxy
      name: exit-1
      uid: 00000000-0000-4000-8000-000000000001
    resourceVersion: "225"
    uid: 9efeac0b-b76e-4394-b425-1c814b6d5065
  spec:
    automountServiceAccountToken: false
    containers:
    - command:
      - /bin/sh
      - -c
      - printf '%s' "$SQUID_CONF" > /run/egress-proxy/squid.conf && exec squid -N
        -d 1 -f /run/egress-proxy/squid.conf
      env:
      - name: SQUID_CONF
        value: |
          http_port 3128 tcpkeepalive=60,30,3
          visible_hostname egress-proxy
          pid_filename none
          coredump_dir /run/egress-proxy
          shutdown_lifetime 1 second
          max_filedescriptors 16384
          pinger_enable off
          netdb_filename none
          cache_log /dev/null
          logformat egress %ts.%03tu %6tr %>a %Ss/%03>Hs %<st %rm %ru %<a
          acl spoken has request
          access_log stdio:/dev/stdout logformat=egress spoken
          cache deny all
          cache_mem 0 MB
          memory_pools off
          client_db off
          quick_abort_min 0 KB
          quick_abort_max 0 KB
          connect_timeout 15 seconds
          via off
          forwarded_for delete
          httpd_suppress_version_string on
          reply_header_access X-Cache deny all
          reply_header_access X-Cache-Lookup deny all
          auth_param basic program /usr/lib/squid/basic_ncsa_auth /etc/egress-proxy/htpasswd
          auth_param basic children 4 startup=1 idle=1 queue-size=256 on-persistent-overload=ERR
          auth_param basic realm egress-proxy
          auth_param basic credentialsttl 10 seconds
          auth_param basic casesensitive on
          authenticate_ttl 5 minutes
          authenticate_cache_garbage_interval 5 minutes
          acl authenticated proxy_auth REQUIRED
          acl web proto HTTP
          acl refused dst 0.0.0.1-0.255.255.255
          acl refused dst 10.0.0.0/8
          acl refused dst 100.64.0.0/10
          acl refused dst 127.0.0.0/8
          acl refused dst 168.63.129.16
          acl refused dst 169.254.0.0/16
          acl refused dst 172.16.0.0/12
          acl refused dst 192.0.0.0/24
          acl refused dst 192.0.2.0/24
          acl refused dst 192.88.99.0/24
          acl refused dst 192.168.0.0/16
          acl refused dst 198.18.0.0/15
          acl refused dst 198.51.100.0/24
          acl refused dst 203.0.113.0/24
          acl refused dst 224.0.0.0-255.255.255.254
          acl refused dst ::-::fffe:ffff:ffff
          acl refused dst ::1:0:0:0-64:ff9b::ff:ffff
          acl refused dst 64:ff9b::a00:0/104
          acl refused dst 64:ff9b::6440:0/106
          acl refused dst 64:ff9b::7f00:0/104
          acl refused dst 64:ff9b::a83f:8110
          acl refused dst 64:ff9b::a9fe:0/112
          acl refused dst 64:ff9b::ac10:0/108
          acl refused dst 64:ff9b::c000:0/120
          acl refused dst 64:ff9b::c000:200/120
          acl refused dst 64:ff9b::c058:6300/120
          acl refused dst 64:ff9b::c0a8:0/112
          acl refused dst 64:ff9b::c612:0/111
          acl refused dst 64:ff9b::c633:6400/120
          acl refused dst 64:ff9b::cb00:7100/120
          acl refused dst 64:ff9b::e000:0-1fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff
          acl refused dst 2001::/23
          acl refused dst 2001:db8::/32
          acl refused dst 2002::/24
          acl refused dst 2002:a00::/24
          acl refused dst 2002:6440::/26
          acl refused dst 2002:7f00::/24
          acl refused dst 2002:a83f:8110::/48
          acl refused dst 2002:a9fe::/32
          acl refused dst 2002:ac10::/28
          acl refused dst 2002:c000::/40
          acl refused dst 2002:c000:200::/40
          acl refused dst 2002:c058:6300::/40
          acl refused dst 2002:c0a8::/32
          acl refused dst 2002:c612::/31
          acl refused dst 2002:c633:6400::/40
          acl refused dst 2002:cb00:7100::/40
          acl refused dst 2002:e000::/19
          acl refused dst 3fff::/20
          acl refused dst 4000::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff
          http_access deny manager
          http_access deny !CONNECT !web
          http_access deny !authenticated
          http_access deny refused
          http_access allow all
      image: ubuntu/squid:6.6-24.04_beta
      imagePullPolicy: IfNotPresent
      livenessProbe:
        failureThreshold: 3
        periodSeconds: 10
        successThreshold: 1
        tcpSocket:
          port: proxy
        timeoutSeconds: 5
      name: squid
      ports:
      - containerPort: 3128
        name: proxy
        protocol: TCP
      readinessProbe:
        failureThreshold: 2
        periodSeconds: 5
        successThreshold: 1
        tcpSocket:
          port: proxy
        timeoutSeconds: 5
      resources:
        requests:
          cpu: 10m
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      startupProbe:
        failureThreshold: 60
        periodSeconds: 1
        successThreshold: 1
        tcpSocket:
          port: proxy
        timeoutSeconds: 5
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
      volumeMounts:
      - mountPath: /run/egress-proxy
        name: run
      - mountPath: /etc/egress-proxy
        name: auth
        readOnly: true
    dnsPolicy: ClusterFirst
    enableServiceLinks: false
    nodeName: node
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext:
      fsGroup: 13
      runAsGroup: 13
      runAsNonRoot: true
      runAsUser: 13
      seccompProfile:
        type: RuntimeDefault
    terminationGracePeriodSeconds: 5
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - emptyDir:
        medium: Memory
        sizeLimit: 4Mi
      name: run
    - name: auth
      secret:
        defaultMode: 288
        secretName: proxy-chszj5ebswgbbyyb
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: null
      status: "True"
      type: Ready
    containerStatuses:
    - image: ""
      imageID: ""
      lastState: {}
      name: squid
      ready: true
      restartCount: 0
      started: true
      state:
        running:
          startedAt: null
    phase: Running
    podIP: 10.1.0.2
    podIPs:
    - ip: 10.1.0.2
    qosClass: Burstable
Secrets:
- data:
    htpasswd: dXNlcjokMmIkMTAkUmsxczIubXZXcTd6NGZFc1l6ci9aT1daTk9qdGt5Y216RXdSNGFiejlGOTZta3lSckhVTlcK
  metadata:
    annotations:
      proxy-operator-credentials: r1
      proxy-operator-name: exit-1
      proxy-operator-namespace: released-namespace
      proxy-operator-spec: v1-0123456789abcdef
    creationTimestamp: "2026-12-26T08:11:28Z"
    labels:
      proxy-operator-attempt: "1"
      proxy-operator-cluster: cluster-a
      proxy-operator-installation: kubernetes-test
      proxy-operator-managed: "true"
      proxy-operator-uid: 00000000-0000-4000-8000-000000000001
    name: proxy-chszj5ebswgbbyyb
    namespace: released-namespace
    ownerReferences:
    - apiVersion: crawl.example.com/v1alpha1
      controller: true
      kind: Proxy
      name: exit-1
      uid: 00000000-0000-4000-8000-000000000001
    resourceVersion: "222"
    uid: 2e0d8c58-60f0-4162-a0dc-f4b938d28ddd
  type: Opaque
