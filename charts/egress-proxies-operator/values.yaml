# `make generate` builds docs/reference/helm-values.md from this file. A comment covers all values up to the next comment.

# Object names begin with the release name, unless it equals the chart name. Do not change them while instances exist.
nameOverride: ""
fullnameOverride: ""
# Labels for the chart's objects and Pods. They change no selector, and the more specific label values override them.
commonLabels: {}

image:
  # `make image` builds `egress-proxies-operator:<version>`. Push it to a registry and set the repository here.
  repository: egress-proxies-operator
  # Defaults to the chart's appVersion.
  tag: ""
  # A digest (sha256:…) overrides the tag.
  digest: ""
  # How the image is pulled. Each Secret is given as `{name: …}`.
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One replica leads. The others are standbys that take over if it fails.
replicas: 1

# Where leases, sessions and cooldowns are kept (docs/operations/high-availability.md).
leaseStore:
  # `memory` loses them at every restart. `file` needs a volume and allows one replica. `valkey` needs an existing Valkey or Redis.
  type: memory
  file:
    # Your own PersistentVolumeClaim. If empty, the chart creates one, which is kept when the release is uninstalled.
    existingClaim: ""
    # The claim that the chart creates. Without a class, the cluster's default is used.
    size: 1Gi
    storageClassName: ""
  valkey:
    # `valkey://[user@]host[:port][/database]`, or `valkeys://` for TLS. With `?sentinel=NAME`, list the Sentinels, separated by commas.
    url: ""
    password:
      # A Secret with the key `password`. If empty, no password is sent.
      existingSecret: ""
    # A Secret or a ConfigMap with the key ca.crt, which verifies a valkeys:// server. If both are empty, the public CAs are trusted.
    ca:
      existingSecret: ""
      existingConfigMap: ""

providers:
  # The providers file, reloaded without a restart (docs/operations/configuration.md). If empty, only External proxies work.
  # The type `local` is not supported, because it would run proxies in the operator's Pod.
  entries: []
  kubernetes:
    # Grant permissions on Pods and Secrets. Creating Pods in a namespace gives access to its Secrets and service accounts.
    enabled: false
    # Grant them only in these namespaces. If empty, they apply to all namespaces.
    namespaces: []
    # Create these namespaces with the restricted Pod security level. They are kept when the release is uninstalled.
    createNamespaces: false
  kvm:
    # Mount the Secret (`key` and `known_hosts`, see `make kvm-ssh-secret`) at /etc/kvm-ssh.
    # The operator starts even if the Secret of a provider is missing.
    enabled: false
    existingSecret: kvm-ssh
  gcp:
    # Mount the Secret (`credentials.json`) at /etc/gcp. Leave this off to use credentials from the metadata server, as on GKE.
    enabled: false
    existingSecret: gcp-credentials
  aws:
    # Mount the Secret (`credentials`) at /etc/aws. Leave this off to use IRSA or Pod Identity.
    enabled: false
    existingSecret: aws-credentials
  digitalocean:
    # Mount the Secret (`token`) at /etc/digitalocean.
    enabled: false
    existingSecret: digitalocean-credentials
  hetzner:
    # Mount the Secret (`token`) at /etc/hetzner.
    enabled: false
    existingSecret: hetzner-credentials

discovery:
  # Require an API token. If false, anyone who can reach the API can lease proxies, and leases omit credentials.
  requireAuth: true
  token:
    # Your own Secret with the key `token`. If empty, the chart generates a token once and keeps it.
    # Set this with Argo CD or `helm template`, where the chart cannot read the existing Secret.
    existingSecret: ""
  # Per-crawler tokens (docs/reference/api.md#tokens): a Secret with the key tokens.yaml.
  namedTokens:
    existingSecret: ""
  # Serve the API over HTTPS: a Secret with tls.crt and tls.key, for example from cert-manager. It is reloaded when it changes.
  tls:
    existingSecret: ""
  # The API's Service.
  service:
    type: ClusterIP
    port: 8090
    annotations: {}

# One proxy URL in front of all proxies (docs/reference/gateway.md). It requires discovery.requireAuth.
# Its Pods share `image`, `imagePullSecrets`, `podLabels`, `nodeSelector`, `tolerations` and `priorityClassName` with the operator.
gateway:
  enabled: false
  replicas: 2
  # Leave the number of replicas to your own HorizontalPodAutoscaler, and ignore gateway.replicas.
  autoscaled: false
  token:
    # Your own Secret with the key `token`. If empty, the chart generates a token once and keeps it.
    # Set this with Argo CD or `helm template`, because a new token changes every gateway password.
    existingSecret: ""
  # Also accept clients over TLS, on port 3129: a Secret with tls.crt and tls.key. It is reloaded when it changes.
  tls:
    existingSecret: ""
  api:
    # The gateway reaches the API over HTTPS on port 8091 (8092 if that is taken), unless discovery.tls or gateway.api.url is set.
    # Your own Secret with tls.crt, tls.key and ca.crt, for the name of the API's Service. If empty, the chart generates one once and keeps it.
    # If you name both token Secrets and do not enable inspection, the chart generates none, and the gateway uses plain HTTP without yours.
    existingSecret: ""
    # Where the gateway reaches the operator. Set this if the API's certificate does not cover the name of its Service.
    url: ""
    # The key in discovery.tls.existingSecret that holds the CA certificate. If empty, the gateway trusts the public CAs.
    caKey: ca.crt
  # The gateway's Service.
  service:
    type: ClusterIP
    port: 3128
    annotations: {}
  # ClientIP sends each crawler to one replica, which can then keep its logins and redirects on their exits.
  # None spreads one crawler over all replicas. It then needs sessions for its logins.
  sessionAffinity: ClientIP
  # How long open connections may continue when a Pod stops. Queued inspected requests prolong that to at most 180 seconds.
  drainSeconds: 60
  # Flags of egress-gateway without the leading dashes, such as `access-log: true`.
  flags: {}
  # The gateway's Pods. The default memory limit has room for 20,000 tunnels, or for about 8,000 inspected connections.
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  affinity: {}
  # If not empty, this replaces the operator's `nodeSelector` for the gateway.
  nodeSelector: {}
  # Additional environment variables of the gateway.
  extraEnv: []

# Lets the gateway inspect HTTPS for clients that ask for it (docs/guides/inspection.md). It requires gateway.enabled.
# The chart generates the CA once and keeps it. With Argo CD or `helm template`, provide it and gateway.api.existingSecret.
inspection:
  enabled: false
  ca:
    # Your own Secret with the CA's tls.crt and tls.key. It is reloaded when it changes.
    existingSecret: ""
  gatewayAPI:
    # Used with inspection if gateway.api.existingSecret is empty.
    existingSecret: ""
  siteCA:
    # A ConfigMap with the key ca.crt, which verifies sites in addition to the public CAs.
    existingConfigMap: ""
  # Lets a Site's insecureSkipVerify and a Proxy's siteCA take effect. Their authors can then read the inspected traffic through their proxies.
  allowTenantTrust: false

teams:
  # The namespaces whose crawlers get a token, the proxy variables and the CA (docs/guides/cluster-crawler.md). It requires gateway.enabled.
  # An entry has a `namespace`, and optionally the fields of a team (docs/reference/api.md#teams).
  entries: []
  key:
    # Your own Secret with the key `token`, from which the teams' tokens are derived. If empty, the chart generates one once and keeps it.
    # Set this with Argo CD or `helm template`, because a new key changes every team's token.
    existingSecret: ""

# Operator flags (docs/reference/flags.md) without the leading dashes, such as `drain-timeout: 5m`.
# Flags that the chart sets itself are not allowed. Ranges are checked when the new Pod starts. If that fails, the old Pod keeps serving,
# except with the file store, where it has already stopped.
flags: {}

monitoring:
  # Scrape the metrics (docs/operations/monitoring.md). This requires the Prometheus operator's CRDs.
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}
  # Load the alerts. This requires the same CRDs.
  rules:
    enabled: false
    labels: {}
  # Create dashboard ConfigMaps for Grafana's sidecar. The namespace defaults to the release's.
  dashboard:
    enabled: false
    namespace: ""
    labels: {grafana_dashboard: "1"}

# Allow only labelled namespaces and those of teams to reach the operator and the gateway. This requires a network plugin that enforces policies.
networkPolicy:
  enabled: false
  # If empty, the labels are `crawl.example.com/crawlers: "true"` and `crawl.example.com/monitoring: "true"`.
  # The template sets these defaults, because Helm would otherwise merge them with your labels.
  crawlers: {}
  monitoring: {}

# Limit evictions. minAvailable is not offered, because it would block draining the node of a single replica.
podDisruptionBudget:
  enabled: false
  maxUnavailable: 1

# The user ID, group ID and fsGroup of the operator and the gateway.
runAsUser: 65532
# Leave those IDs to a cluster that assigns them, such as OpenShift. Proxy Pods have both keys in their provider's block.
omitUserIDs: false

rbac:
  # Create the roles and bindings. If false, the chart creates none, and you grant the permissions yourself.
  create: true
  # Grant permissions only in the namespace `flags.namespace`, with a few exceptions (docs/getting-started/install.md#for-one-namespace).
  # It also requires `flags.metrics-secure` and `flags.gc-allow-namespaced` to be set.
  namespaced: false
  # Let the roles view, edit and admin read the operator's objects, including inline cloud-init, which can contain secrets.
  aggregateToView: false
  # Let the roles edit and admin manage Proxies, pools and Sites. Their holders can then rent VMs, and move a Proxy out of a Budget.
  aggregateToEdit: false

serviceAccount:
  # Your own service account for the operator. The chart binds its roles to that account, and creates none.
  existingName: ""
  # Annotations for cloud workload identity.
  annotations: {}

resources:
  # Give the memory limit in Mi or Gi. Do not set a CPU limit: throttling makes proxies appear slow.
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 128Mi}
# Go's soft memory limit (GOMEMLIMIT), which helps avoid OOM kills. Defaults to 92% of the memory limit.
goMemLimit: ""

# The metadata and scheduling of the operator's Pods.
podAnnotations: {}
podLabels: {}
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
# Additions to the operator's Pods, such as `OTEL_*` variables, `HTTPS_PROXY` for cloud APIs, or another cluster's kubeconfig.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
