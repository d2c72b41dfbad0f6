package manifests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

// TestBadValuesGiveOneClearError checks that each invalid value causes exactly one error, which
// names the value and the problem.
func TestBadValuesGiveOneClearError(t *testing.T) {
	const pods = "providers: {kubernetes: {enabled: true}, entries: [{name: pods, type: kubernetes, kubernetes: {}}]}\n"
	for values, says := range map[string]string{
		"replicaCount: 2":                                                "additional properties 'replicaCount' not allowed",
		"discovery: {requireAuth: null}":                                 "at '/discovery': missing property 'requireAuth'",
		"podLabels: {app.kubernetes.io/name: x}":                         "podLabels: app.kubernetes.io/name is reserved",
		"providers: {kubernetes: {enabled: true, namespaces: null}}":     "at '/providers/kubernetes': missing property 'namespaces'",
		"resources: {limits: {memory: 64Mi}}":                            "resources.requests.memory: 128Mi is more than resources.limits.memory, 64Mi",
		"resources: {requests: {memory: 1Gi}}":                           "resources.requests.memory: 1Gi is more than resources.limits.memory, 128Mi",
		"replicas: two":                                                  "at '/replicas': got string, want integer",
		"replicas: 11":                                                   "at '/replicas': maximum: got 11, want 10",
		"image: {tag: 'a b'}":                                            "at '/image/tag': 'a b' does not match pattern",
		"image: {digest: sha256:abc}":                                    "at '/image/digest': 'sha256:abc' does not match pattern",
		"image: {pullPolicy: Sometimes}":                                 "at '/image/pullPolicy': value must be one of 'Always', 'IfNotPresent', 'Never'",
		"image: {name: x}":                                               "at '/image': additional properties 'name' not allowed",
		"flags: {drain-timeot: 5m}":                                      "at '/flags': additional properties 'drain-timeot' not allowed",
		"flags: {drain-timeout: 5}":                                      "at '/flags/drain-timeout': got number, want string",
		"flags: {health-workers: many}":                                  "at '/flags/health-workers': got string, want integer",
		"flags: {require-auth: false}":                                   "at '/flags': additional properties 'require-auth' not allowed",
		"discovery: {requireAuth: 'no'}":                                 "at '/discovery/requireAuth': got string, want boolean",
		"discovery: {token: {value: secret}}":                            "at '/discovery/token': additional properties 'value' not allowed",
		"discovery: {service: {port: 0}}":                                "at '/discovery/service/port': minimum: got 0, want 1",
		"discovery: {tls: {existingSecret: a_}}":                         "at '/discovery/tls/existingSecret': 'a_' does not match pattern",
		"goMemLimit: 100Mi":                                              "at '/goMemLimit': '100Mi' does not match pattern",
		"resources: {limits: {memory: 1.5Gi}}":                           "at '/resources/limits/memory': '1.5Gi' does not match pattern",
		"resources: {limits: {memory: null}}":                            "at '/resources/limits': missing property 'memory'",
		"networkPolicy: {crawlers: {a: 1}}":                              "at '/networkPolicy/crawlers/a': got number, want string",
		"extraEnv: [{name: DISCOVERY_TOKEN, value: x}]":                  "at '/extraEnv/0/name': 'not' failed",
		"providers: {entries: [{type: kvm, kvm: {}}]}":                   "at '/providers/entries/0': missing property 'name'",
		"providers: {entries: [{name: laptop, type: local}]}":            "at '/providers/entries/0/type': value must be one of 'aws', 'digitalocean', 'gcp', 'hetzner', 'kubernetes', 'kvm'",
		"providers: {entries: [{name: a, type: kvm}]}":                   `providers.entries[0] (a): type kvm needs the block "kvm"`,
		"providers: {entries: [{name: a, type: kvm, kvm: {}, gcp: {}}]}": `providers.entries[0] (a): the block "gcp" does not belong to type kvm`,
		"providers: {entries: [{name: a, type: kvm, kvm: {}}, {name: a, type: gcp, gcp: {}}]}": `providers.entries[1]: the name "a" is already used by another provider`,
		strings.Replace(pods, "true", "false", 1):                                              "providers.entries[0] (pods) creates Pods in this cluster: set providers.kubernetes.enabled",
		"providers: {kubernetes: {namespaces: [a]}}":                                           "providers.kubernetes.namespaces: set providers.kubernetes.enabled, too",
		"providers: {kubernetes: {enabled: true, createNamespaces: true}}":                     "providers.kubernetes.createNamespaces: providers.kubernetes.namespaces is empty",
		"discovery: {requireAuth: false, token: {existingSecret: a}}":                          "discovery.token.existingSecret: discovery.requireAuth is off",
		"discovery: {requireAuth: false, namedTokens: {existingSecret: a}}":                    "discovery.namedTokens.existingSecret: discovery.requireAuth is off",
		"{gateway: {enabled: true}, discovery: {requireAuth: false}}":                          "gateway.enabled: discovery.requireAuth is off",
		"{gateway: {enabled: true}, extraEnv: [{name: GATEWAY_TOKEN, value: x}]}":              "extraEnv: the chart sets GATEWAY_TOKEN",
		"gateway: {enabled: true, token: {existingSecret: egress-proxies-discovery}}":          "the gateway token must differ from the API token",
		"gateway: {enabled: true, tls: {existingSecret: a}, service: {port: 3129}}":            "gateway.service.port: 3129 is the port of the TLS listener",
		"gateway: {flags: {drain-timeout: 5m}}":                                                "at '/gateway/flags': additional properties 'drain-timeout' not allowed",
		"runAsUser: 0":                                                                         "at '/runAsUser': minimum: got 0, want 1",
		"commonLabels: {app.kubernetes.io/name: x}":                                            "commonLabels: app.kubernetes.io/name is reserved",
		"serviceAccount: {existingName: a, annotations: {b: c}}":                               "serviceAccount.annotations: the chart does not change the account",
		"gateway: {enabled: true, extraEnv: [{name: GATEWAY_TOKEN, value: x}]}":                "gateway.extraEnv: the chart sets GATEWAY_TOKEN",
		"inspection: {enabled: true}":                                                          "inspection.enabled: the gateway does the inspection",
		"{inspection: {enabled: true}, gateway: {enabled: true, api: {url: 'http://a'}}}":      "gateway.api.url: inspection needs HTTPS",
		"gateway: {service: {port: 0}}":                                                        "at '/gateway/service/port': minimum: got 0, want 1",
		"podDisruptionBudget: {enabled: true, maxUnavailable: 2}":                              "podDisruptionBudget.maxUnavailable: 2, but there are 1 replicas",
		"nameOverride: a-name-that-is-far-too-long-for-an-object":                              `the object name "egress-proxies-operator-a-name-that-is-far-too-long-for-an-object" has 65 characters`,
	} {
		wantOneError(t, values, says)
	}

	for _, values := range []string{pods, "providers: {entries: [{name: a, type: kubernetes, kubernetes: {kubeconfig: /etc/other/kubeconfig}}]}"} {
		if _, output, err := helm(t, "template", name, operatorChart, "--values", valuesFile(t, values)); err != nil {
			t.Errorf("%s: %s", values, output)
		}
	}

	if _, output, err := helm(t, "template", "crds", crdsChart, "--set", "kep=true"); err == nil || !strings.Contains(output, "additional properties 'kep' not allowed") {
		t.Errorf("%v: %s", err, output)
	}
}

// wantOneError renders the chart with the values, and expects a single error that contains says.
func wantOneError(t *testing.T, values, says string) {
	t.Helper()
	_, output, err := helm(t, "template", name, operatorChart, "--values", valuesFile(t, values))
	if err == nil {
		t.Errorf("%s is taken", values)
		return
	}
	if !strings.Contains(output, says) {
		t.Errorf("%s:\n%swant %s", values, output, says)
	}
	if n := strings.Count(output, "- at '"); n > 1 {
		t.Errorf("%s: %d errors\n%s", values, n, output)
	}
}

// own lists the flags that the chart sets itself, or that make no sense in a Pod.
var own = []string{
	"--discovery-bind-address", "--discovery-tls-cert-file", "--discovery-tls-key-file", "--health-probe-bind-address", "--leader-elect",
	"--leader-election-id", "--leader-election-namespace", "--metrics-bind-address", "--pod-name", "--pod-namespace", "--providers-config",
	"--lease-store", "--lease-store-ca-file", "--lease-store-password-file", "--require-auth", "--teams-file", "--token-file", "--version",
	"--inspect-ca-cert-file", "--inspect-ca-key-file", "--inspect-allow-tenant-trust", "--gateway-api-bind-address", "--gateway-api-cert-dir",
}

// TestTheChartKnowsEveryFlag checks that the schema has exactly the flags of the reference, apart
// from those in own.
func TestTheChartKnowsEveryFlag(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(root, operatorChart, "values.schema.json"))
	must(t, err)
	var schema struct {
		Properties struct {
			Flags struct{ Properties map[string]any }
		}
	}
	must(t, json.Unmarshal(data, &schema))
	known := schema.Properties.Flags.Properties

	for flag := range flagDefaults(t) {
		if slices.Contains(own, flag) == (known[strings.TrimPrefix(flag, "--")] != nil) {
			t.Errorf("flag %s: the chart's own: %v, in the schema: %v", flag, slices.Contains(own, flag), known[strings.TrimPrefix(flag, "--")])
		}
		delete(known, strings.TrimPrefix(flag, "--"))
	}
	for flag := range known {
		t.Errorf("the schema has a flag %s that the operator has not", flag)
	}
}

// TestEveryDefaultFlagIsTaken checks that the schema accepts the defaults in the reference, and
// that they reach the operator unchanged.
func TestEveryDefaultFlagIsTaken(t *testing.T) {
	var values, want []string
	for flag, value := range flagDefaults(t) {
		if *value == "" || slices.Contains(own, flag) {
			continue
		}
		text := *value
		if !regexp.MustCompile(`^([0-9]+|true|false)$`).MatchString(text) || flag == "--pprof-bind-address" {
			text = "'" + text + "'"
		}
		values = append(values, "  "+strings.TrimPrefix(flag, "--")+": "+text+"\n")
		want = append(want, flag+"="+*value)
	}

	args := template(t, "flags:\n"+strings.Join(values, "")).container(t).Args
	for _, w := range want {
		if !slices.Contains(args, w) {
			t.Errorf("no %s in %q", w, args)
		}
	}
}

// TestEveryValueHasEffect sets each value that no other test sets.
func TestEveryValueHasEffect(t *testing.T) {
	o := template(t, `
fullnameOverride: another-operator
image: {repository: registry.example.com/a/operator, digest: sha256:`+strings.Repeat("a", 64)+`, pullPolicy: Always}
imagePullSecrets: [{name: pull}]
serviceAccount: {annotations: {iam.example.com/account: x}}
providers: {entries: [{name: cloud, type: gcp, gcp: {project: p}}]}
discovery: {token: {existingSecret: mine}, service: {type: LoadBalancer, port: 80, annotations: {lb.example.com/internal: "true"}}}
resources: {limits: {memory: 2Gi}}
podAnnotations: {a: b}
podLabels: {c: d}
nodeSelector: {pool: system}
tolerations: [{operator: Exists}]
affinity: {podAntiAffinity: {}}
topologySpreadConstraints: [{topologyKey: zone, maxSkew: 2, whenUnsatisfiable: DoNotSchedule}]
priorityClassName: high
extraEnv: [{name: HTTPS_PROXY, value: http://proxy}]
extraVolumes: [{name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: ca, mountPath: /etc/ca}]
monitoring: {podMonitor: {enabled: true, interval: 15s, labels: {release: prometheus}}, rules: {enabled: true, labels: {role: alerts}}, dashboard: {enabled: true, labels: {folder: egress}, namespace: grafana}}
networkPolicy: {enabled: true, crawlers: {team: crawl}, monitoring: {team: watch}}
`)

	for _, u := range o {
		if !strings.HasPrefix(u.GetName(), "another-") {
			t.Errorf("%s %s is not named after the release", u.GetKind(), u.GetName())
		}
	}
	for _, r := range find[rbacv1.Role](t, o, "Role", "another-operator").Rules {
		if r.Resources[0] == "leases" && len(r.ResourceNames) > 0 && r.ResourceNames[0] != "another-operator" {
			t.Errorf("the lease of the election is %q", r.ResourceNames)
		}
	}

	all, err := yaml.Marshal(o)
	must(t, err)
	text := string(all)
	for _, want := range []string{
		"image: registry.example.com/a/operator@sha256:aaa", "imagePullPolicy: Always", "- name: pull\n", "iam.example.com/account: x", "project: p\n",
		"name: mine\n", "type: LoadBalancer", "port: 80\n", `lb.example.com/internal: "true"`, "memory: 2Gi", "value: 1884MiB", "a: b\n", "c: d\n", "pool: system",
		"operator: Exists", "podAntiAffinity: {}", "maxSkew: 2", "priorityClassName: high", "value: http://proxy", "mountPath: /etc/ca", "interval: 15s",
		"release: prometheus", "role: alerts", "folder: egress", "namespace: grafana", "team: crawl", "team: watch",
		"--leader-election-id=another-operator", "crawl.example.com/leader: another-operator",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q", want)
		}
	}

	open := template(t, "discovery: {requireAuth: false}").container(t)
	for _, e := range open.Env {
		if e.Name == "DISCOVERY_TOKEN" {
			t.Error("a token although nobody is asked for one")
		}
	}
	if slices.Contains(open.Args, "--require-auth") {
		t.Error("a token is required although discovery.requireAuth is off")
	}

	if got := env(t, template(t, "goMemLimit: 1GiB").container(t), "GOMEMLIMIT"); got != "1GiB" {
		t.Errorf("GOMEMLIMIT %s", got)
	}
}

// TestValuesDoNotMeanMoreThanTheySay covers three traps: Helm merges maps with their defaults, Helm
// drops null values, and YAML reads digits as a number.
func TestValuesDoNotMeanMoreThanTheySay(t *testing.T) {
	for _, c := range []struct{ values, has, hasNot string }{
		{"networkPolicy: {enabled: true, crawlers: {team: crawl}}", "team: crawl", "crawl.example.com/crawlers"},
		{"networkPolicy: {enabled: true, crawlers: null}", `crawl.example.com/crawlers: "true"`, " null\n"},
		{"{flags: {metrics-secure: false}, monitoring: {podMonitor: {enabled: true}}}", "kind: PodMonitor", "scheme: https"},
		{"{replicas: 0, podDisruptionBudget: {enabled: true}}", "kind: PodDisruptionBudget", "replicas: 1"},
		{"providers: {kubernetes: {enabled: true, createNamespaces: true, namespaces: ['2024']}}", `name: "2024"`, ": 2024\n"},
	} {
		out, output, err := helm(t, "template", name, operatorChart, "--values", valuesFile(t, c.values))
		if err != nil || !strings.Contains(out, c.has) || strings.Contains(out, c.hasNot) {
			t.Errorf("%s: want %q and no %q: %v %s\n%s", c.values, c.has, c.hasNot, err, output, out)
		}
	}

	if _, output, err := helm(t, "template", "a.b", operatorChart); err == nil || !strings.Contains(output, "is not a valid Service name") {
		t.Errorf("a release with a dot: %v: %s", err, output)
	}
}

// allParts enables the chart's optional templates.
const allParts = `
gateway: {enabled: true}
providers: {kubernetes: {enabled: true}, kvm: {enabled: true}, gcp: {enabled: true}}
monitoring: {podMonitor: {enabled: true}, rules: {enabled: true}, dashboard: {enabled: true}}
networkPolicy: {enabled: true}
podDisruptionBudget: {enabled: true}
`

// TestNullIsRefusedOrMeansTheDefault sets each value to null. Helm treats null as a missing key,
// and does not restore the default. A key is also null when its last child line is commented out.
func TestNullIsRefusedOrMeansTheDefault(t *testing.T) {
	// For these keys, null is the way to remove a default.
	removable := regexp.MustCompile(`^(nodeSelector|(gateway\.)?resources\.requests|monitoring\.dashboard\.labels\.)`)
	random := regexp.MustCompile(`(?m)^  (token|tls\.crt|tls\.key|ca\.crt): .*$`)
	parts := valuesFile(t, allParts)

	render := func(path []string, value any) (out, output string, err error) {
		for _, key := range slices.Backward(path) {
			value = map[string]any{key: value}
		}
		text, err := json.Marshal(value)
		must(t, err)
		out, output, err = helm(t, "template", name, operatorChart, "--values", parts, "--values", valuesFile(t, string(text)))
		return random.ReplaceAllString(out, ""), output, err
	}

	var try func(path []string, values map[string]any)
	try = func(path []string, values map[string]any) {
		for key, standard := range values {
			at := append(slices.Clone(path), key)
			dotted := strings.Join(at, ".")
			if removable.MatchString(dotted) {
				continue
			}
			if got, output, err := render(at, nil); err != nil {
				if !strings.Contains(output, "missing property '"+key+"'") {
					t.Errorf("%s: null is refused with %s", dotted, output)
				}
			} else if want, _, _ := render(at, standard); got != want {
				t.Errorf("%s: null is taken, and is not the default", dotted)
			}
			if below, ok := standard.(map[string]any); ok {
				try(at, below)
			}
		}
	}

	data, err := os.ReadFile(filepath.Join(root, operatorChart, "values.yaml"))
	must(t, err)
	var defaults map[string]any
	must(t, yaml.Unmarshal(data, &defaults))
	try(nil, defaults)
}

// TestNamesStayText checks that names are quoted, because YAML would otherwise read some of them as
// numbers, booleans or null.
func TestNamesStayText(t *testing.T) {
	names := valuesFile(t, `
fullnameOverride: 'off'
priorityClassName: '1001'
providers: {kvm: {existingSecret: '1002'}, gcp: {existingSecret: '1003'}}
discovery: {token: {existingSecret: '1004'}, namedTokens: {existingSecret: '1005'}, tls: {existingSecret: '1006'}}
gateway: {token: {existingSecret: '1007'}, tls: {existingSecret: '1008'}, api: {caKey: '1009'}}
`)
	out := mustHelm(t, "template", name, operatorChart, "--values", valuesFile(t, allParts), "--values", names)
	if bare := regexp.MustCompile(`(?m)^.*[:-] (off|100\d)(,.*|\}.*)?$`).FindAllString(out, -1); bare != nil {
		t.Errorf("not in quotes: %q", bare)
	}
	for _, want := range []string{"off", "1001", "1002", "1003", "1004", "1005", "1006", "1007", "1008", "1009"} {
		if !strings.Contains(out, `"`+want+`"`) {
			t.Errorf("no %q", want)
		}
	}
}
