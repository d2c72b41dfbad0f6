# Names: those of all objects begin with the release's, unless it is that of the chart.
nameOverride: ""
fullnameOverride: ""

image:
  # `make image` makes it, as egress-proxies-operator:<version>: push it to a registry and name it here.
  repository: egress-proxies-operator
  # Of the chart's appVersion when empty.
  tag: ""
  # sha256:…, which wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# More than one stand by: one of them leads within the 15 s of the election lease.
replicas: 1

providers:
  # What the operator follows as its providers file, docs/operations/configuration.md. Without any it probes and leases External proxies.
  entries: []
  # What entries of a type need. They run no proxies in the operator's own Pod, so there is none of type local.
  kubernetes:
    # Rights on Pods and Secrets. Who may create Pods in a namespace can read its Secrets and use its service accounts.
    enabled: false
    # In these namespaces; everywhere without any.
    namespaces: []
    # Make these namespaces, with the Pod security level restricted. They stay when the release is uninstalled.
    createNamespaces: false
  kvm:
    # Mounts the Secret at /etc/kvm-ssh, with `key` and `known_hosts`: `make kvm-ssh-secret`. The operator starts without it.
    enabled: false
    existingSecret: kvm-ssh
  gcp:
    # Mounts the Secret at /etc/gcp, with `credentials.json`. The operator starts without it. With the metadata server's
    # credentials, as on GKE, leave it off.
    enabled: false
    existingSecret: gcp-credentials

discovery:
  # Without a token the operator refuses to start. Off: the API is open to whoever reaches it.
  requireAuth: true
  token:
    # A Secret of your own, with the key `token`. Without one the chart makes a token once and keeps it from then on.
    # It cannot where it does not see the cluster, as with Argo CD or `helm template`: there, name one.
    existingSecret: ""
  # Tokens of crawlers' own, docs/reference/api.md#tokens: a Secret with the key tokens.yaml.
  namedTokens:
    existingSecret: ""
  # The API over HTTPS: a Secret with tls.crt and tls.key, as cert-manager writes them. Followed when it changes.
  tls:
    existingSecret: ""
  service:
    type: ClusterIP
    port: 8090
    annotations: {}

# Flags of the operator, docs/reference/flags.md, without the dashes, such as `drain-timeout: 5m`. Those that the chart sets by itself
# are not among them.
flags: {}

monitoring:
  # For the Prometheus operator, whose kinds have to be there. docs/operations/monitoring.md.
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}
  rules:
    enabled: false
    labels: {}
  # The dashboard as a ConfigMap for Grafana's sidecar, in the namespace where it looks; the release's when empty.
  dashboard:
    enabled: false
    namespace: ""
    labels: {grafana_dashboard: "1"}

# Who reaches the operator's ports, where the network plugin enforces policies: namespaces with these labels.
networkPolicy:
  enabled: false
  # The defaults are in the template: Helm would add them to your labels.
  crawlers: {} # crawl.example.com/crawlers: "true" when empty
  monitoring: {} # crawl.example.com/monitoring: "true" when empty

podDisruptionBudget:
  enabled: false
  # A minimum would keep the node of the only replica from being drained.
  maxUnavailable: 1

serviceAccount:
  # For workload identity of a cloud.
  annotations: {}

resources:
  # No limit for CPU: a throttled prober would take proxies for slow.
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 128Mi}
# When Go's collector works harder, so that the kernel need not kill: 92 % of the memory limit when empty.
goMemLimit: ""

podAnnotations: {}
podLabels: {}
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
# Such as OTEL_* variables, or HTTPS_PROXY for the clouds' APIs.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
