package v1alpha1_test

import (
	"reflect"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// site returns a manifest for shop.example, with the given fields of the spec replaced.
func site(t *testing.T, fields string) object {
	t.Helper()
	spec := object{"hosts": []any{"shop.example"}}
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &spec); err != nil {
		t.Fatal(err)
	}
	return build(spec, []edit{top("kind", v1alpha1.KindSite)})
}

func TestSite_AcceptsValidSpecs(t *testing.T) {
	ns := newNamespace(t)
	long := strings.Repeat("a", 1023)
	largestRule := `{match: {pathPrefix: /` + long + `, bodyContains: ` + long + `, header: {name: ` + long[:128] + `}}, result: ok},`
	for _, fields := range []string{
		`hosts: ["*", localhost, a_b.example, 1password.example, xn--bcher-kva.example, 192.0.2.1, "2001:db8::1"]`,
		`cooldown: 30m, maxTries: 1, controlPath: "/?page=1", passthrough: true, insecureSkipVerify: true, rules: []`,
		`refuse: [image, font, media, style, script, all], robots: {userAgent: MJ12bot}, passthrough: true`,
		`expect: [{text: price}, {pattern: '^$|"price": ?\d', pathPrefix: /api/}]`,
		`expect: [` + strings.Repeat(`{pattern: `+long[:512]+`},`, 16) + `]`,
		`refuse: [], robots: {userAgent: archive.org_bot}`,
		`hosts: null, hostsWithHeader: {name: X-Shop}`,
		`hosts: null, hostsWithHeader: {name: Server, contains: "Shop front"}`,
		`rateLimit: {total: 999999/999h, perExit: 7/2s}`,
		`rules: [{match: {status: [200, 999], header: {name: X-A, contains: "b c"}, bodyContains: "Zugriff für Sie"}, result: rate_limited}]`,
		`hosts: [` + strings.Repeat(strings.Repeat(long[:62]+".", 4)+"a,", 64) + `], rules: [` + strings.Repeat(largestRule, 32) + `]`,
	} {
		u, err := create(t, ns, site(t, fields))
		if err != nil {
			t.Fatalf("%.200s: %v", fields, err)
		}
		if err := kube(t).Get(t.Context(), client.ObjectKeyFromObject(u), &v1alpha1.Site{}); err != nil {
			t.Errorf("%.200s does not decode: %v", fields, err)
		}
	}
}

// CEL cannot catch the error of a regular expression, so this message mentions its rule.
func TestSite_RejectsAnInvalidPatternWithItsFieldAndTheReason(t *testing.T) {
	_, err := create(t, newNamespace(t), site(t, `expect: [{text: a}, {pattern: "a("}]`))
	for _, want := range []string{"spec.expect[1].pattern", "missing closing )", "RE2 syntax"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestSite_RejectsBadValuesWithTheFieldName(t *testing.T) {
	ns := newNamespace(t)
	for _, host := range []string{
		"", "Shop.example", "https://shop.example", "shop.example:443", "shop.example.", "*.shop.example", "bücher.example", "a..b",
		"127.1", "010.0.0.1", "0x7f", "2001:DB8::1", "::ffff:192.0.2.1", "fe80::1%eth0", "[::1]", "10.0.0.0/8", `shop.example\n`,
	} {
		_, err := create(t, ns, site(t, `hosts: [a.example, "`+host+`"]`))
		wantRejected(t, err, "spec.hosts[1]", "lower-case host name", host)
	}
	for _, rate := range []string{"", "0/s", "-1/s", "1.5/s", "20", "20/", "20/0s", "20/d", "20/ms", "20 / s", `20/s\n`, "1000000/s", "1/1000s"} {
		for _, field := range []string{"total", "perExit"} {
			_, err := create(t, ns, site(t, `rateLimit: {`+field+`: "`+rate+`"}`))
			wantRejected(t, err, "spec.rateLimit."+field, "must be a rate above zero", rate)
		}
	}
	rule := func(match string) string { return `rules: [{result: banned, match: {` + match + `}}]` }
	for _, c := range []struct{ fields, field, want string }{
		{`hosts: []`, "hosts", "at least 1"},
		{`hosts: null, hostsWithHeader: {name: "Server:"}`, "hostsWithHeader.name", "without a colon"},
		{`expect: [{pattern: ` + strings.Repeat("a", 513) + `}]`, "expect[0].pattern", "512"},
		{`expect: [{text: a, pattern: a}]`, "expect[0]", "either text or pattern"},
		{`expect: [{pathPrefix: /a}]`, "expect[0]", "either text or pattern"},
		{`cooldown: 1d`, "cooldown", "must be a duration"},
		{`cooldown: 0s`, "cooldown", "between 1s and 720h"},
		{`maxTries: 0`, "maxTries", "greater than or equal to 1"},
		{`maxTries: 21`, "maxTries", "less than or equal to 20"},
		{`controlPath: "https://other.example/"`, "controlPath", "must begin with /"},
		{`controlPath: "/ HTTP/1.1\r\nHost: other"`, "controlPath", "percent-encode"},
		{`controlPath: "/\n"`, "controlPath", "percent-encode"},
		{`controlPath: "/#top"`, "controlPath", "no #"},
		{`repeatablePosts: [graphql]`, "repeatablePosts[0]", "must begin with /"},
		{`repeatablePosts: [/search, ""]`, "repeatablePosts[1]", "must begin with /"},
		{`mirror: true, passthrough: true`, "mirror", "cannot be combined with passthrough"},
		{`robots: {userAgent: ""}`, "robots.userAgent", "without a version"},
		{`robots: {userAgent: "*"}`, "robots.userAgent", "without a version"},
		{`robots: {userAgent: examplebot/1.0}`, "robots.userAgent", "without a version"},
		{`robots: {userAgent: "examplebot\n"}`, "robots.userAgent", "without a version"},
		{rule(``), "rules[0].match", "at least 1"},
		{rule(`status: []`), "rules[0].match.status", "at least 1"},
		{rule(`status: [403, 4030]`), "rules[0].match.status[1]", "less than or equal to 999"},
		{rule(`bodyContains: ""`), "rules[0].match.bodyContains", "at least 1"},
		{rule(`pathPrefix: account`), "rules[0].match.pathPrefix", "must begin with /"},
		{rule(`header: {name: "Server:"}`), "rules[0].match.header.name", "without a colon"},
	} {
		_, err := create(t, ns, site(t, c.fields))
		wantRejected(t, err, "spec."+c.field, c.want, c.fields)
	}
	// After these errors, the API server adds that it has not checked the other rules.
	for fields, want := range map[string]string{
		`hosts: null`:            "spec.hosts: Required",
		`robots: {}`:             "spec.robots.userAgent: Required",
		`refuse: [font, images]`: "spec.refuse[1]: Unsupported value",
		`rateLimit: {total: 20}`: "spec.rateLimit.total: Invalid value",
		`hosts: [` + strings.Repeat("a,", 65) + `]`:                                    "spec.hosts: Too many",
		`rules: [` + strings.Repeat("{match: {status: [200]}, result: ok},", 33) + `]`: "spec.rules: Too many",
		`rules: [{match: {status: [200]}, result: blocked}]`:                           "spec.rules[0].result: Unsupported value",
		rule(`bodyContains: ` + strings.Repeat("a", 1025)):                             "spec.rules[0].match.bodyContains: Too long",
	} {
		if _, err := create(t, ns, site(t, fields)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: got %v, want %q", fields, err, want)
		}
	}
}

func TestSite_HostsWithHeaderAllowsNoOtherField(t *testing.T) {
	ns := newNamespace(t)
	values := map[string]string{
		"hosts": "[a.example]", "rules": "[]", "expect": "[{text: a}]", "cooldown": "1m", "maxTries": "1", "controlPath": "/", "repeatablePosts": "[/]",
		"mirror": "true", "streaming": "true", "passthrough": "true", "insecureSkipVerify": "true", "refuse": "[all]", "robots": "{userAgent: a}",
		"rateLimit": "{total: 1/s}", "maxTier": "0", "learning": "Disabled",
	}
	// The fields come from the type, so that the rule cannot miss a new one.
	for field := range reflect.TypeFor[v1alpha1.SiteSpec]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "hostsWithHeader" {
			continue
		}
		fields := "hostsWithHeader: {name: X-Shop}, " + name + ": " + values[name]
		if name != "hosts" {
			fields += ", hosts: null"
		}
		_, err := create(t, ns, site(t, fields))
		wantRejected(t, err, "spec.hostsWithHeader", "cannot be combined with "+name+";", fields)
	}
}
