package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	poolsNamespace    = "pools"
	importedNamespace = "imported"
	bareNamespace     = "bare"
	// proxiesPerSecret is how many imported Proxies share their credentials.
	proxiesPerSecret = 5
)

func countries() []string { return []string{"de", "fr", "nl", "us"} }

// create declares the fleet: a pool in each project, and a vendor's list for each country.
func (w *world) create(ctx context.Context) error {
	for i := range projects {
		if err := w.client.Create(ctx, w.pool(i)); err != nil {
			return err
		}
	}
	return harness.Each(ctx, len(countries()), len(countries()), func(i int) error { return w.importList(ctx, i) })
}

func (w *world) pool(i int) *v1alpha1.ProxyPool {
	p := &v1alpha1.ProxyPool{Namespace: poolsNamespace, Name: project(i)}
	p.Spec.Replicas = new(int32(w.n / 2 / projects))
	s := &p.Spec.Template.Spec
	s.Provider, s.Port = project(i), new(int32(w.port))
	s.Placement = &v1alpha1.Placement{Zone: "us-central1-a", MachineType: "e2-micro", Image: "projects/debian-cloud/global/images/family/debian-12"}
	s.Attributes = map[string]v1alpha1.AttributeValue{"country": v1alpha1.AttributeValue(countries()[i%len(countries())])}
	s.HealthCheck = &v1alpha1.HealthCheck{URL: w.probeURL}
	return p
}

// importList imports the list of one country with epx.
func (w *world) importList(ctx context.Context, list int) error {
	var text strings.Builder
	size, country := w.n/2/len(countries()), countries()[list]
	for i := list * size; i < (list+1)*size; i++ {
		fmt.Fprintf(&text, "http://customer-%[1]d:password-of-customer-%[1]d@%s:%d\n", i/proxiesPerSecret, address(externalNet, i), w.port)
	}
	if err := os.WriteFile(w.File(country+".txt"), []byte(text.String()), 0o600); err != nil {
		return err
	}

	out, err := exec.CommandContext(ctx, w.programs.File("epx"), "import", w.File(country+".txt"), "--kubeconfig", w.File("kubeconfig"),
		"--namespace", importedNamespace, "--source", "vendor-"+country, "--attr", "country="+country, "--probe-url", w.probeURL).CombinedOutput()
	if err != nil {
		return fmt.Errorf("epx import: %w: %s", err, out)
	}
	return nil
}

func (w *world) createNamespaces(ctx context.Context) error {
	for _, name := range []string{poolsNamespace, importedNamespace, bareNamespace} {
		if err := w.client.Create(ctx, &corev1.Namespace{Name: name}); err != nil {
			return err
		}
	}
	return nil
}
