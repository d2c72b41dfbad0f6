package operator

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestPool_OverThreeCloudsSurvivesAStockOutAndRevokedCredentials(t *testing.T) {
	tier.Full(t, "it runs an operator against three clouds")
	t.Parallel()
	x := &crawl{world: newWorld(t)}
	addresses := x.machines(231, 12, handling(t, noContent))

	clouds, providers, placements := map[fakecloud.Kind]*fakecloud.Cloud{}, "providers:\n", ""
	for i, kind := range fakecloud.Kinds() {
		clouds[kind] = fakecloud.New(kind, fakecloud.Options{Addresses: addresses[4*i : 4*i+4]})
		server, file := serve(t, clouds[kind].ServeHTTP), tempFile(t, "credentials", string(kind.Credentials(fakecloud.Secret)))
		firewall := fmt.Sprintf("firewall: {manage: true, sourceRanges: [192.0.2.0/24], ports: [%d]}", x.port)
		providers += fmt.Sprintf("- {name: %s-%s, type: %[2]s, %[2]s: %s}\n", x.ns, kind, kind.Config(server.URL, file, firewall))
		at := kind.Placement(0)
		where := map[bool]string{true: "zone: " + at.Zone, false: "region: " + at.Region}[at.Zone != ""]
		placements += fmt.Sprintf("{name: %s, provider: %s-%[1]s, placement: {%[3]s, machineType: %s}}, ", kind, x.ns, where, at.MachineType)
	}

	machines := func() string {
		return fmt.Sprint(len(clouds[fakecloud.Hetzner].Machines()), len(clouds[fakecloud.AWS].Machines()), len(clouds[fakecloud.DigitalOcean].Machines()))
	}

	x.operator = startOperator(t, providers, "--namespace", x.ns, "--installation-id", x.ns, "--provider-check-interval=1s", "--drift-poll=1s")
	pool := x.createPool("{replicas: 3, placements: [" + placements + "]}")
	if got := machines(); got != "1 1 1" {
		t.Fatalf("Hetzner, AWS and DigitalOcean have %s machines, want one each", got)
	}

	clouds[fakecloud.AWS].OnRequest(func(op fakecloud.Op) (f fakecloud.Fault) {
		if op == fakecloud.OpCreate {
			f.Refuse = fakecloud.StockOut
		}
		return f
	})
	clouds[fakecloud.DigitalOcean].OnRequest(func(fakecloud.Op) fakecloud.Fault { return fakecloud.Fault{Refuse: fakecloud.Unauthorized} })

	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":6}}`)))
	x.awaitPool(pool, "has six members", func(members []v1alpha1.Proxy) bool { return len(members) == 6 && pool.Status.ReadyReplicas == 6 })
	if got := machines(); got != "4 1 1" {
		t.Errorf("Hetzner, AWS and DigitalOcean have %s machines, want the three new ones at Hetzner and the old ones kept", got)
	}

	// The Proxies themselves stay until their visibility windows have passed, which takes minutes.
	clouds[fakecloud.DigitalOcean].OnRequest(nil)
	fatal(t, x.c.Delete(t.Context(), pool))
	eventually.True(t, "all machines are deleted", func() bool { return machines() == "0 0 0" })
}

func TestPool_HetznerSampleFallsBackWhileItsTypeIsSoldOut(t *testing.T) {
	tier.Full(t, "it runs an operator against a cloud")
	t.Parallel()
	x := &crawl{world: newWorld(t)}
	cloud := fakecloud.New(fakecloud.Hetzner, fakecloud.Options{Addresses: x.machines(232, 5, handling(t, noContent))})
	account := fakecloud.Hetzner.NewAccount()
	account.Withdrawn = []string{"cx23"}
	cloud.SetAccount(account)
	server, file := serve(t, cloud.ServeHTTP), tempFile(t, "token", fakecloud.Secret)
	config := fakecloud.Hetzner.Config(server.URL, file, "firewall: {existingSourceRanges: [198.19.0.7/32]}")
	x.operator = startOperator(t, fmt.Sprintf("providers: [{name: %s, type: hetzner, hetzner: %s}]", x.ns, config),
		"--namespace", x.ns, "--installation-id", x.ns, "--drift-poll=1s")

	var sample v1alpha1.ProxyPool
	data, err := os.ReadFile("../../config/samples/proxypool_hetzner.yaml")
	fatal(t, err)
	fatal(t, yaml.UnmarshalStrict(data, &sample))
	placements, err := json.Marshal(sample.Spec.Placements)
	fatal(t, err)
	x.createPool(fmt.Sprintf("{replicas: %d, template: {spec: {placement: {machineType: %s}}}, placements: %s}",
		*sample.Spec.Replicas, sample.Spec.Template.Spec.Placement.MachineType, placements))

	machines := cloud.Machines()
	if len(machines) != 4 || slices.ContainsFunc(machines, func(m fakecloud.Machine) bool { return m.Type != "cpx12" }) {
		t.Errorf("the machines are %+v, want four of type cpx12", machines)
	}
}
