//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestCreatePool_CloudInit(t *testing.T) {
	tier.Full(t, "it starts an epx up of its own")
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	emulator := gcpemulator.New(gcpemulator.Options{})
	server, err := emulator.Listen(t.Context(), "127.0.0.1:0")
	check(err)
	t.Cleanup(func() { _ = server.Close() })
	u := startDemo(t)
	providers := filepath.Join(u.dir, "providers.yaml")
	text, err := os.ReadFile(providers)
	check(err)
	check(os.WriteFile(providers, fmt.Appendf(text,
		"\n- {name: cloud, type: gcp, gcp: {project: project-a, endpoint: %q, anonymous: true}}\n",
		server.URL), 0o600))
	eventually.True(t, "the providers reporting their types", func() bool {
		all := u.kubeGet("/apis/crawl.example.com/v1alpha1/providerhealths")
		return strings.Contains(all, `"type":"gcp"`) && strings.Contains(all, `"type":"local"`)
	})

	u.expect(2, "needs --zone", "create", "pool", "de", "--provider", "cloud")

	// The user of this kubeconfig has no permissions.
	kubeconfig, err := clientcmd.LoadFromFile(filepath.Join(u.dir, "kubeconfig"))
	check(err)
	for _, auth := range kubeconfig.AuthInfos {
		auth.Impersonate = "tenant"
	}
	check(clientcmd.WriteToFile(*kubeconfig, filepath.Join(u.home, "tenant")))
	check(os.WriteFile(filepath.Join(u.home, "own.yaml"), []byte("#cloud-config\n"), 0o600))

	const ubuntu = "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64"
	for _, c := range []struct {
		flags, template, machineType, image string
		warns                               bool
	}{
		{flags: "--provider cloud", template: config.CloudInit, machineType: "e2-micro", image: ubuntu},
		{
			flags:    "--provider cloud --machine-type e2-small --image own",
			template: config.CloudInit, machineType: "e2-small", image: "own",
		},
		{
			flags:    "--provider cloud --cloud-init own.yaml --no-auth",
			template: "#cloud-config\n", machineType: "e2-micro", image: ubuntu,
		},
		{flags: "--provider cloud --cloud-init none", machineType: "e2-micro"},
		{flags: "--provider local --no-auth"},
		{flags: "--provider cloud --kubeconfig missing", warns: true},
		{flags: "--provider cloud --kubeconfig tenant --zone us-central1-a", warns: true},
		{flags: "--provider cloud --kubeconfig tenant --cloud-init default", template: config.CloudInit},
		{flags: "--provider cloud --kubeconfig missing --cloud-init default", template: config.CloudInit},
		{flags: "--provider cloud --kubeconfig missing --cloud-init default --tls", template: config.CloudInit},
	} {
		r := u.run("", strings.Fields("create pool de --dry-run -o json "+c.flags)...)
		var list struct{ Items []v1alpha1.ProxyPool }
		if json.Unmarshal([]byte(r.stdout), &list) != nil || len(list.Items) == 0 {
			t.Fatalf("%s: %+v", c.flags, r)
		}

		spec := list.Items[len(list.Items)-1].Spec.Template.Spec
		if got := ptr.Deref(spec.CloudInit, v1alpha1.CloudInit{}).Inline; got != c.template {
			t.Errorf("%s: the template is %.40q, want %.40q", c.flags, got, c.template)
		}
		if at := ptr.Deref(spec.Placement, v1alpha1.Placement{}); at.MachineType != c.machineType ||
			at.Image != c.image {
			t.Errorf("%s: the placement is %+v, want the machine type %q and the image %q",
				c.flags, at, c.machineType, c.image)
		}
		if local := spec.Provider == "local"; (spec.Port != nil) != local || (spec.HealthCheck != nil) != local {
			t.Errorf("%s: the port is %v and the health check %+v, want the demo's only for its own exits",
				c.flags, spec.Port, spec.HealthCheck)
		}
		if strings.Contains(r.stderr, "--cloud-init default") != c.warns {
			t.Errorf("%s: printed %q, want a warning to be %t", c.flags, r.stderr, c.warns)
		}
	}

	// A script that applies the output of --dry-run changes no pool of an earlier epx, in whichever
	// namespace.
	old, err := json.Marshal(config.CloudInitV1)
	check(err)
	check(os.WriteFile(filepath.Join(u.home, "old.yaml"), fmt.Appendf(nil, `{apiVersion: v1, kind: Namespace, metadata: {name: team}}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: old, namespace: team}
spec: {replicas: 0, template: {spec: {provider: cloud, cloudInit: {inline: %s}}}}
`, old), 0o600))
	u.epx("apply", "-f", "old.yaml")
	for flags, keeps := range map[string]bool{
		"old --namespace team": true, "old": true, "new --namespace team": false,
	} {
		r := u.run("", strings.Fields("create pool --provider cloud --dry-run -o json "+flags)...)
		var list struct{ Items []v1alpha1.ProxyPool }
		check(json.Unmarshal([]byte(r.stdout), &list))
		got := list.Items[len(list.Items)-1].Spec.Template.Spec.CloudInit.Inline
		if (got == config.CloudInitV1) != keeps || strings.Contains(r.stderr, "version 1") != keeps {
			t.Errorf("%s: printed %q and a template of %d bytes, want version 1 to be %t",
				flags, r.stderr, len(got), keeps)
		}
	}
	u.expect(1, "already exists", "create", "pool", "old", "--namespace", "team",
		"--provider", "cloud", "--zone", "us-central1-a")
	u.epx("delete", "pool", "old", "--namespace", "team")

	create := []string{
		"create", "pool", "de", "--provider", "cloud", "--zone", "us-central1-a", "--no-wait",
		"--probe-url", u.origin, "--port", u.origin[strings.LastIndex(u.origin, ":")+1:],
	}
	u.expect(2, "--no-auth needs --cloud-init", append(create, "--no-auth")...)
	u.expect(2, "the file is empty", append(create, "--cloud-init", "-")...)
	u.expect(2, "pass --cloud-init default", append(create, "--kubeconfig", "tenant")...)

	// This provider has no firewall, so it creates a VM only if the user data contains the password.
	u.epx(create...)
	eventually.Succeeds(t, "the VM getting an address", func() error {
		if all := u.kubeGet("/apis/crawl.example.com/v1alpha1/proxies"); !strings.Contains(all, `"exitAddress"`) {
			return fmt.Errorf("the Proxies are %s", all)
		}
		return nil
	})
	u.epx("delete", "pool", "de")
	if left := emulator.Leftovers(); len(left) > 0 {
		t.Errorf("the cloud still has %v", left)
	}
	if secrets := u.kubeGet("/api/v1/namespaces/default/secrets"); strings.Contains(secrets, `"name":"de-`) {
		t.Error("a Secret of the pool is left")
	}

	// A rejected file and a renamed provider are both named.
	u.epx("create", "pool", "here", "--provider", "local")
	check(os.WriteFile(providers,
		fmt.Appendf(text, "\n- {name: fsn, type: hetzner, hetzner: {tokenfile: /x}}\n"), 0o600))
	eventually.True(t, "the file's error being shown", func() bool {
		return strings.Contains(u.run("", "create", "pool", "de", "--provider", "fsn").stderr, "tokenfile")
	})
	check(os.WriteFile(providers, []byte(strings.Replace(string(text), "name: local", "name: renamed", 1)), 0o600))
	eventually.True(t, "the missing provider being shown", func() bool {
		return strings.Contains(u.epx("status"), "provider local is not in the providers file, but has 1 proxy")
	})
}
