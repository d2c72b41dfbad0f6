package manifests

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// teamObjects names the Secret and the ConfigMap in a team's namespace.
	teamObjects = "egress-proxies"
	// teamsName names the key's Secret and the ConfigMap with the teams file.
	teamsName = "egress-proxies-teams"
	// namedSecrets are values with which the chart generates nothing.
	namedSecrets = "discovery: {token: {existingSecret: a}}\ngateway: {enabled: true, token: {existingSecret: b}}\n"
)

func withTeams(entries string) string { return inspecting + "teams: {entries: [" + entries + "]}\n" }

func secretData(t *testing.T, c client.Client, namespace, name string) map[string][]byte {
	t.Helper()
	s := &corev1.Secret{}
	must(t, c.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, s))
	return s.Data
}

// mountTeams writes the release's teams file into dir, as the kubelet would.
func mountTeams(t *testing.T, c client.Client, dir string) string {
	t.Helper()
	m, path := &corev1.ConfigMap{}, filepath.Join(dir, "teams.yaml")
	must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: teamsName}, m))
	must(t, os.WriteFile(path, []byte(m.Data["teams.yaml"]), 0o600))
	return path
}

// The operator runs with the permissions of an installation for one namespace, which are the fewest.
func TestTeams_GetTheirAccessAndKeepItUntilTheGenerationRises(t *testing.T) {
	c, dir := newClient(t, config), t.TempDir()
	watched, shop := newNamespace(t, c), newNamespace(t, c)
	values := func(fields string) []string {
		text := withTeams(fmt.Sprintf("{namespace: %s, namespaces: [%s], %s}", shop, watched, fields))
		return append(forOneNamespace(t, watched), "--values", valuesFile(t, text+"discovery: {namedTokens: {existingSecret: "+shop+"}}"))
	}

	const fileToken = "a-token-of-the-token-file"
	must(t, client.IgnoreAlreadyExists(c.Create(t.Context(), &corev1.Namespace{Name: system})))
	must(t, c.Create(t.Context(), &corev1.Secret{
		Namespace: system, Name: shop, StringData: map[string]string{"tokens.yaml": "tokens: [{name: old, token: " + fileToken + "}]"},
	}))
	release(t, c, values("")...)

	check(t, c, true, []permission{
		{"get secrets " + teamObjects, shop}, {"patch secrets " + teamObjects, shop},
		{"get configmaps " + teamObjects, shop}, {"patch configmaps " + teamObjects, shop},
	})
	check(t, c, false, []permission{
		{"create secrets " + teamObjects, shop}, {"create configmaps " + teamObjects, shop}, {"list secrets", shop},
		{"delete secrets " + teamObjects, shop}, {"get secrets other", shop}, {"patch secrets other", shop}, {"patch configmaps other", shop},
	})

	t.Setenv("TEAMS_KEY", string(secretData(t, c, system, teamsName)["token"]))
	op := start(t, c, decode(t, mustHelm(t, "get", "manifest", name)), "providers: []\n",
		"--teams-file", mountTeams(t, c, dir), "--gateway-api-bind-address", ports.Address(t))
	access := func(token string) (api.Access, error) {
		as, err := api.New(api.Options{BaseURL: "http://" + op.api, Token: token})
		must(t, err)
		return as.Access(t.Context())
	}

	var first map[string][]byte
	eventually.True(t, "a filled Secret", func() bool { first = secretData(t, c, shop, teamObjects); return len(first) > 0 })
	granted, err := access(string(first["DISCOVERY_TOKEN"]))
	must(t, err)
	proxyURL, err := granted.ProxyURL(api.Inspect)
	must(t, err)
	wantAPI := url.URL{Scheme: "http", Host: "egress-proxies-discovery." + system + ".svc:8090"}
	if granted.Username != shop || string(first["https_proxy"]) != proxyURL.String() || string(first["EGRESS_API"]) != wantAPI.String() {
		t.Errorf("the Secret has %q, and the API gives %s", first, proxyURL)
	}

	bundle := &corev1.ConfigMap{}
	must(t, c.Get(t.Context(), client.ObjectKey{Namespace: shop, Name: teamObjects}, bundle))
	if text := bundle.Data["ca.crt"]; !strings.HasPrefix(text, granted.CACertificate) || strings.Count(text, "BEGIN") < 50 {
		t.Errorf("the bundle has %d certificates, and must have the CA and the public roots", strings.Count(text, "BEGIN"))
	}

	upgrade(t, values("generation: 20270110")...)
	if !reflect.DeepEqual(secretData(t, c, shop, teamObjects), first) {
		t.Error("the upgrade has changed the Secret")
	}
	mountTeams(t, c, dir)
	eventually.True(t, "another token", func() bool {
		return string(secretData(t, c, shop, teamObjects)["DISCOVERY_TOKEN"]) != string(first["DISCOVERY_TOKEN"])
	})
	for token, works := range map[string]bool{
		string(first["DISCOVERY_TOKEN"]): false, string(secretData(t, c, shop, teamObjects)["DISCOVERY_TOKEN"]): true, fileToken: true,
	} {
		if _, err := access(token); (err == nil) != works {
			t.Errorf("the token %s: %v", token, err)
		}
	}

	for says, args := range map[string][]string{
		"generation: it is 20270110 in the cluster":           values("generation: 2"),
		`name: "old" is the name of a principal in the token`: values("name: old"),
		"namespace: the namespace gone does not exist":        {"--values", valuesFile(t, withTeams("{namespace: gone}"))},
	} {
		if _, output, err := helm(t, append([]string{"upgrade", name, operatorChart}, args...)...); err == nil || !strings.Contains(output, says) {
			t.Errorf("the upgrade ended with %v: %s\nwant %s", err, output, says)
		}
	}

	op.stop(t)
	wantNothingForbidden(t, op.log.String())
	if log := op.log.String(); strings.Contains(log, string(first["DISCOVERY_TOKEN"])) || strings.Contains(log, os.Getenv("TEAMS_KEY")) {
		t.Error("the log has a secret")
	}
}

// Argo CD syncs with helm template and kubectl apply, on either side.
func TestTeams_ASyncKeepsTheData(t *testing.T) {
	c := newClient(t, config)
	shop := newNamespace(t, c)
	values := namedSecrets + "teams: {key: {existingSecret: c}, entries: [{namespace: " + shop + "}]}"
	rendered := template(t, values)
	if !reflect.DeepEqual(template(t, values), rendered) {
		t.Error("helm template is not stable")
	}

	var manifest []byte
	for _, u := range rendered {
		if u.GetNamespace() == shop {
			text, err := u.MarshalJSON()
			must(t, err)
			manifest = append(manifest, text...)
		}
	}
	sync := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), "kubectl", append([]string{"--kubeconfig", adminKubeconfig(t), "apply", "-f", "-"}, args...)...)
		cmd.Stdin = strings.NewReader(string(manifest))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("kubectl apply %q: %v\n%s", args, err, out)
		}
	}

	sync()
	secret, bundle := &corev1.Secret{Namespace: shop, Name: teamObjects}, &corev1.ConfigMap{Namespace: shop, Name: teamObjects}
	for _, o := range []client.Object{secret, bundle} {
		must(t, c.Patch(t.Context(), o, client.RawPatch("application/merge-patch+json", []byte(`{"data":{"key":"eA=="}}`))))
	}
	for _, args := range [][]string{nil, {"--server-side", "--force-conflicts"}} {
		sync(args...)
		bundle.Data = nil
		must(t, c.Get(t.Context(), client.ObjectKeyFromObject(bundle), bundle))
		if len(bundle.Data) == 0 || len(secretData(t, c, shop, teamObjects)) == 0 {
			t.Errorf("kubectl apply %q has removed the data", args)
		}
	}
}

func TestTeams_BadEntriesGiveOneClearError(t *testing.T) {
	for values, says := range map[string]string{
		"teams: {entries: [{namespace: a}]}":                                          "teams.entries: teams crawl through the gateway",
		namedSecrets + "teams: {entries: [{namespace: a}]}":                           "teams.key.existingSecret: the values name both tokens",
		namedSecrets + "teams: {key: {existingSecret: b}, entries: [{namespace: a}]}": "the key must differ",
		withTeams("{namespace: a, token: b}"):                                         "additional properties 'token' not allowed",
		withTeams("{namespace: a, namespaces: []}"):                                   "at '/teams/entries/0/namespaces': minItems",
		withTeams("{namespace: a, hosts: {allow: ['*.b']}}"):                          "at '/teams/entries/0/hosts/allow/0'",
		withTeams("{namespace: a, noProxy: ['*']}"):                                   `teams.entries[0].noProxy[0]: "*" would send everything`,
		withTeams("{namespace: default}"):                                             `teams.entries[0].name: "default" is the name of another principal`,
		withTeams("{namespace: a}, {namespace: b, name: a}"):                          `teams.entries[1].name: "a" is the name of another principal`,
		withTeams("{namespace: a}, {namespace: a, name: b}"):                          "teams.entries[1].namespace: a already has a team",
		withTeams("{namespace: " + system + "}"):                                      "gains the operator's permissions",
		withTeams("{namespace: a}") + "flags: {namespace: b}":                         "teams.entries[0].namespaces: the operator watches only b",
	} {
		wantOneError(t, values, says)
	}
}

// The operator leaves out a team with an invalid entry, so the chart must refuse that entry too.
func TestTeams_TheChartAndTheOperatorRefuseANoProxyThatDoesNothing(t *testing.T) {
	for _, entry := range []string{"https://a.example", "a.example/path", "10.0.0.0/33", "10.0.0/8", "10.0.0.*", "10.0.0.256", "fd00::/129"} {
		teams := fmt.Sprintf("{namespace: a, noProxy: [%q]}", entry)
		wantOneError(t, withTeams(teams), "teams.entries[0].noProxy[0]")

		_, err := tokenlist.ParseTeams([]byte("{objectName: a, api: 'http://a', teams: [" + teams + "]}"))
		if err == nil || !strings.Contains(err.Error(), "noProxy[0]: must be one host name") {
			t.Errorf("%s gives the operator %v", entry, err)
		}
	}
}

func TestTeams_TheOperatorReadsEveryFieldThatTheChartWrites(t *testing.T) {
	o := template(t, "discovery: {tls: {existingSecret: mine}}\n"+withTeams("{namespace: '123', name: 'no', generation: 2147483647, "+
		"namespaces: [a], selector: {a/b: c}, hosts: {allow: [a.example, '::1'], deny: [b.a.example]}, observer: true, "+
		"gatewayOnly: false, inspect: false, noProxy: [.svc, '*.a.example', 'my_db:5432', a.example., "+
		"10.0.0.255, '10.0.0.1:80', 10.0.0.0/8, '::1', '[::1]', '[::1]:80', 'fd00::/8']}"))

	teams, err := tokenlist.ParseTeams([]byte(find[corev1.ConfigMap](t, o, "ConfigMap", teamsName).Data["teams.yaml"]))
	must(t, err)
	if len(teams.Entries) != 1 || teams.API.Scheme != "https" || teams.APICAFile != "/etc/discovery-tls/ca.crt" {
		t.Errorf("the teams file has %+v", teams)
	}
}

func TestTeams_PassTheNetworkPolicies(t *testing.T) {
	o := template(t, withTeams("{namespace: shop}")+"networkPolicy: {enabled: true}")
	for _, policy := range []string{name, gatewayName} {
		crawlers := find[networkingv1.NetworkPolicy](t, o, "NetworkPolicy", policy).Spec.Ingress[0].From
		for namespace, want := range map[string]bool{"shop": true, "other": false} {
			if slices.ContainsFunc(crawlers, func(peer networkingv1.NetworkPolicyPeer) bool {
				selector, err := metav1.LabelSelectorAsSelector(peer.NamespaceSelector)
				return err == nil && selector.Matches(labels.Set{corev1.LabelMetadataName: namespace})
			}) != want {
				t.Errorf("the policy %s admits the namespace %s: %t", policy, namespace, !want)
			}
		}
	}
}

func TestTeams_TheirRoleWritesNoBudgetAndJoinsEditOnlyOnRequest(t *testing.T) {
	const role, aggregate = "egress-proxies-edit", "rbac.authorization.k8s.io/aggregate-to-edit"
	if find[rbacv1.ClusterRole](t, template(t, "rbac: {aggregateToEdit: true}"), "ClusterRole", role).Labels[aggregate] != "true" {
		t.Error("with rbac.aggregateToEdit, the role does not join edit")
	}
	edit := find[rbacv1.ClusterRole](t, template(t, withTeams("{namespace: shop}")), "ClusterRole", role)
	if edit.Labels[aggregate] != "" {
		t.Error("the role joins edit by default")
	}

	// may asks about the operator's account, which stands for a member of the team here.
	c := newClient(t, config)
	shop := newNamespace(t, c)
	must(t, c.Create(t.Context(), &rbacv1.Role{Namespace: shop, Name: role, Rules: edit.Rules}))
	must(t, c.Create(t.Context(), &rbacv1.RoleBinding{
		Namespace: shop, Name: role, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: role},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: account}},
	}))
	const group = ".crawl.example.com"
	check(t, c, true, []permission{
		{"create proxies" + group, shop}, {"delete proxypools" + group, shop}, {"patch proxypools" + group + "/scale", shop},
		{"update sites" + group, shop}, {"list budgets" + group, shop},
	})
	check(t, c, false, []permission{
		{"create budgets" + group, shop}, {"patch budgets" + group, shop}, {"delete budgets" + group, shop},
		{"patch proxies" + group + "/status", shop},
	})
}
