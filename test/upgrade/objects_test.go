package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// secrets has a password for Proxies, and cloud-init that uses it.
const secrets = `
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/proxy-auth: "true"}}
type: kubernetes.io/basic-auth
stringData: {username: crawler, password: first-password}
---
apiVersion: v1
kind: Secret
metadata: {name: squid, labels: {crawl.example.com/cloud-init: "true"}}
stringData: {user-data: "#cloud-config\nruncmd: ['install-proxy ${PROXY_PORT} ${PROXY_USERNAME} ${PROXY_PASSWORD}']\n"}
`

const withLogin = ", auth: {secretRef: {name: login}}"

// createProxies creates a Proxy for each name, with those fields in its spec, and waits until all
// are Ready. It returns the names.
func createProxies(sh shell, site string, specs map[string]string) []string {
	sh.t.Helper()
	manifests := secrets
	for name, spec := range specs {
		manifests += fmt.Sprintf(`---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: %[1]s}
spec: {attributes: {name: %[1]s}, healthCheck: {url: %[2]q, interval: 2s}, %[3]s}
`, name, site, spec)
	}
	sh.run(`kubectl apply -f - <<<"$1"; kubectl wait --for=condition=Ready proxy --all --timeout=2m`, manifests)
	return slices.Sorted(maps.Keys(specs))
}

func awaitProviders(sh shell, names ...string) {
	sh.t.Helper()
	sh.run(`for name; do for what in create condition=Ready; do kubectl wait --for=$what "providerhealth/$name" --timeout=2m; done; done`, names...)
}

// reconcileAll changes every Proxy, and returns once the operator has observed the new generations.
// The changed field does not affect an instance.
func reconcileAll(sh shell) {
	sh.t.Helper()
	sh.run(`kubectl patch $(kubectl get proxies -o name) --type=merge -p '{"spec":{"maxConcurrentLeases":50}}'
		kubectl wait --for='jsonpath={.status.observedGeneration}=2' proxy --all --timeout=2m`)
}

// fields maps the path of each field of some objects to its value.
type fields map[string]any

// read returns the fields of what kubectl get finds with these arguments.
func read(sh shell, args ...string) fields {
	sh.t.Helper()
	var list struct{ Items []map[string]any }
	must(sh.t, json.Unmarshal([]byte(sh.run(`kubectl get -o json "$@"`, args...)), &list))
	if len(list.Items) == 0 {
		sh.t.Fatalf("kubectl get %v finds nothing", args)
	}

	f := fields{}
	for _, object := range list.Items {
		f.add(fmt.Sprint(object["kind"], "/", object["metadata"].(map[string]any)["name"]), object)
	}
	return f
}

func (f fields) add(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, v := range value {
			f.add(path+"."+key, v)
		}
	case []any:
		for i, v := range value {
			var key any = i
			if condition, ok := v.(map[string]any); ok && condition["type"] != nil {
				key = condition["type"]
			}
			f.add(fmt.Sprintf("%s[%v]", path, key), v)
		}
	default:
		f[path] = value
	}
}

var (
	// changing matches the fields that must still exist, but whose values are measurements or text
	// for people. A busy node can change the times of a Pod's conditions. The Pod's UID and
	// container ID show that it is still the same Pod.
	changing = regexp.MustCompile(`\.(resourceVersion|message|lastHealthCheckTime|latencyMillis)$|^ProviderHealth/.*(Time$|\.details\.)|^Pod/.*Time$|` +
		`^epx ((up|serve): \.(pid|console|httpsSite)|env: \.HTTPS_ORIGIN|console: \.link)$`)
	// edited matches what reconcileAll changes.
	edited = regexp.MustCompile(`^Proxy/.*\.(generation|observedGeneration|maxConcurrentLeases)$`)
)

// keptIn checks that each field is still there with its value. This covers UIDs, instance IDs,
// attempts, addresses, and the conditions with their transition times, which would show that a
// Proxy was not Ready for a moment.
func (f fields) keptIn(t *testing.T, after fields) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(f)) {
		if value, ok := after[path]; !ok {
			t.Errorf("%s was %v and is lost", path, f[path])
		} else if value != f[path] && !gainsOnlyBackupKeys(path, f[path], value) && !changing.MatchString(path) && !edited.MatchString(path) {
			t.Errorf("%s was %v and is now %v", path, f[path], value)
		}
	}
}

// gainsOnlyBackupKeys reports whether the annotation that lists a pool's managed keys has changed
// only by gaining the keys that exclude a member from backups.
func gainsOnlyBackupKeys(path string, before, after any) bool {
	var old, current map[string][]string
	if !strings.HasSuffix(path, "/pool-keys") ||
		json.Unmarshal(fmt.Append(nil, before), &old) != nil || json.Unmarshal(fmt.Append(nil, after), &current) != nil {
		return false
	}
	old["labels"] = slices.Sorted(slices.Values(append(old["labels"], "velero.io/exclude-from-backup")))
	old["annotations"] = slices.Sorted(slices.Values(append(old["annotations"], "crawl.example.com/excluded-from-backup-by")))
	return maps.EqualFunc(old, current, slices.Equal)
}
