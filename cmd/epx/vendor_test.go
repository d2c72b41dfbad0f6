//go:build linux

package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// withVendor starts a mock vendor, and returns a user who has its credentials and the start of a
// command that adds it.
func (u *user) withVendor(name string) (*demovendor.Vendor, *user, []string) {
	vendor, err := demovendor.Start(u.t.Context(), demovendor.Options{})
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(vendor.Close)
	// The user name has the prefix that the template also has, as in a vendor's dashboard.
	customer := u.in(u.t, "EGRESS_VENDOR_CREDENTIALS=customer-"+demovendor.Username+":"+demovendor.Password)
	return vendor, customer, []string{"create", "vendor", name, "--endpoint", vendor.Address.String()}
}

func vendorLifecycle(u *user) {
	vendor, customer, create := u.withVendor("resi")
	// Other subtests expect de to be the only country.
	create = slices.Concat(create, []string{"--preset", "oxylabs", "--choice", "country=de"})
	u.expect(2, "put user:pass into EGRESS_VENDOR_CREDENTIALS", create...)
	customer.expect(0, "One ID kept the exit 127.128.0.", append(create, "--check-url", u.origin)...)
	u.expect(0, " rotating ", "get", "proxies", "resi")
	u.expect(0, "responded with 200 through resi", "doctor", "--attr", "source=resi", "--attr", "country=de")

	session := u.epx("url", "--attr", "source=resi", "--session", "resi-cart")
	first := u.mustExit(session)
	type lease struct{ Session, Exit string }
	var leases []lease
	u.decode(&leases, "get", "leases")
	i := slices.IndexFunc(leases, func(l lease) bool { return l.Session == "resi-cart" })
	if i < 0 {
		u.t.Fatalf("the session is not among %v", leases)
	}
	u.expect(0, "no cooldown starts", "ban", "--session", "resi-cart", "--exit", leases[i].Exit)
	eventually.True(u.t, "the session moving", func() bool {
		exit, err := u.exit(session)
		return err == nil && exit != first
	})

	vendor.SetFaults(demovendor.Faults{Exhausted: true})
	u.expect(0, "Updated the vendor resi.", append(create, "--max-age", "5m", "--no-wait")...)
	eventually.True(u.t, "the status naming the reason", func() bool {
		return strings.Contains(u.epx("status"), "traffic limit")
	})
	u.expect(0, ",Exhausted", "get", "proxies", "resi")
	u.expect(1, "traffic limit", "doctor", "--attr", "source=resi")

	u.expect(0, "Deleted the vendor resi.", "delete", "vendor", "resi")
	if secrets := u.kubeGet("/api/v1/secrets?labelSelector=crawl.example.com/vendor=resi"); !strings.Contains(secrets,
		`"items":[]`) {
		u.t.Errorf("Secrets are left: %s", secrets)
	}
}

func vendorMistakes(u *user) {
	_, customer, create := u.withVendor("typo")
	customer.expect(2, "unknown placeholder {session}",
		append(create, "--username-template", "{username}-{session}")...)
	if secrets := u.kubeGet("/api/v1/secrets?labelSelector=crawl.example.com/vendor=typo"); !strings.Contains(secrets,
		`"items":[]`) {
		u.t.Errorf("a rejected vendor has left a Secret: %s", secrets)
	}
	customer.expect(2, "must have PEM certificates",
		append(create, "--ca-file", filepath.Join(u.dir, "keys/inspect-ca.key"))...)
	customer.expect(0, "siteCA: |",
		append(create, "--ca-file", filepath.Join(u.dir, "keys/inspect-ca.crt"), "--dry-run")...)
	// The vendor accepts this user name, but reads no ID from it.
	customer.expect(1, "does not keep sessions", append(create, "--username-template",
		"customer-{username}-sesstime-{id}", "--id-length", "4", "--check-url", u.origin)...)
	u.expect(0, "can be older than the change", append(create, "--username-template", "user-{username}")...)
	u.expect(2, "epx ban --session", "rotate", "proxy", "typo")
	u.epx("delete", "vendor", "typo")

	member := u.ready(3, "--pool", "de")[0].Name
	customer.expect(1, "was not made by epx create vendor", "create", "vendor", member, "--endpoint", "127.0.0.1:7777")
	u.expect(4, "use epx delete proxy", "delete", "vendor", member)
}

func presetsAreAdmitted(u *user) {
	var presets []struct{ Name string }
	u.decode(&presets, "get", "presets")
	var manifests []string
	for _, p := range presets {
		manifests = append(manifests,
			u.epx("create", "vendor", p.Name, "--preset", p.Name, "--endpoint", "127.0.0.1:7777", "--price-per-request", "0", "--dry-run"))
	}

	if r := u.run(strings.Join(manifests, "\n---\n"), "apply", "--dry-run", "-f", "-"); r.code != 0 ||
		len(presets) == 0 {
		u.t.Errorf("applying %d presets: %+v", len(presets), r)
	}
}

func vendorTakesOnlyANewPassword(u *user) {
	_, _, create := u.withVendor("renewed")
	n := u.newTenant("password")
	const renew = "create vendor renewed --credentials-file -"

	// The stored template has this prefix, so it must be cut again.
	const login = "customer-" + demovendor.Username + ":" + demovendor.Password
	n.do(login, renew).reads(u.t, 2, "--endpoint is required")

	// Other subtests expect de to be the only country.
	n.do("other:zzz", strings.Join(create, " ")+
		" --preset oxylabs --choice country=de --price-per-gb 4 --credentials-file - --no-wait").reads(u.t, 0)
	spec := func() string {
		var p struct{ Spec json.RawMessage }
		_ = json.Unmarshal([]byte(u.kubeGet("/apis/crawl.example.com/v1alpha1/namespaces/password/proxies/renewed")),
			&p)
		return string(p.Spec)
	}
	before := spec()
	n.do("", "create vendor renewed").reads(u.t, 2, "--credentials-file")
	n.do(login, renew+" --price-per-gb 5").reads(u.t, 2, "--price-per-gb needs --endpoint")
	n.do(login, renew).reads(u.t, 0, "data.password: (hidden) -> (hidden)", "Waiting for its health check")
	if after := spec(); after != before || before == "" {
		u.t.Errorf("the spec has changed from %s to %s", before, after)
	}
	n.do("", "delete vendor renewed").reads(u.t, 0)
}
