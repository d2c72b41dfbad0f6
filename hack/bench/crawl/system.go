package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

// siteCertificates is the file in the sandbox that gateways trust.
const siteCertificates = "sites.crt"

// system is a running epx up, which the benchmark uses as a user would.
type system struct {
	sandbox *harness.Sandbox
	dir     string
	// authority is the CA for inspection, in PEM form.
	authority []byte
	members   *members
	up        standalone.Running
	// second is set by startSecondGateway.
	second *gateway
}

// startSystem passes flags to epx up, and prepares the crawls. It gives each a provider of its own, because a pool replaces a member whose
// address another crawl has had banned.
func startSystem(ctx context.Context, sandbox *harness.Sandbox, crawls []*crawl, flags ...string) (*system, error) {
	harness.Note("starting epx up for %d crawls", len(crawls))
	s := &system{sandbox: sandbox, dir: sandbox.File("data")}
	providers, certificates := []byte("providers:\n"), []byte{}
	for _, c := range crawls {
		const entry = "- {name: %s, type: local, local: {host: bench, stateDir: %q, allowDestinations: [127.0.0.0/8], pool: [{listen: %s}]}}\n"
		providers = fmt.Appendf(providers, entry, c.object(), sandbox.File(c.object()), c.addresses)
		certificates = append(certificates, c.certificates()...)
	}
	sites := sandbox.File(siteCertificates)
	err := errors.Join(os.Mkdir(s.dir, 0o700), os.WriteFile(filepath.Join(s.dir, "providers.yaml"), providers, 0o600), os.WriteFile(sites, certificates, 0o600))
	if err != nil {
		return nil, err
	}
	sandbox.OnClose(func() error { return s.destroy(context.WithoutCancel(ctx)) })
	args := []string{"up", "--demo", "--detach", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0", "--gateway-arg=--site-ca-file=" + sites, "-o", "json"}
	up, err := s.epx(ctx, append(args, flags...)...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(up), &s.up); err != nil {
		return nil, err
	}
	authority, err := s.epx(ctx, "ca")
	if err != nil {
		return nil, err
	}
	s.authority = []byte(authority)
	kube, err := s.kube()
	if err != nil {
		return nil, err
	}
	if s.members, err = watchMembers(ctx, kube); err != nil {
		return nil, err
	}
	if err := awaitProviders(ctx, kube, len(crawls)); err != nil {
		return nil, err
	}
	return s, harness.Each(ctx, len(crawls), len(crawls), func(i int) error { return crawls[i].prepare(ctx, s) })
}

func (s *system) kube() (metadata.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(s.dir, "kubeconfig"))
	if err != nil {
		return nil, err
	}
	return metadata.NewForConfig(config)
}

// awaitProviders waits until the operator has published n providers, because epx create pool rejects those that it has not.
func awaitProviders(ctx context.Context, kube metadata.Interface, n int) error {
	for {
		list, err := kube.Resource(v1alpha1.GroupVersion().WithResource("providerhealths")).List(ctx, metav1.ListOptions{})
		if err != nil || len(list.Items) == n {
			return err
		}
		wait(ctx, 100*time.Millisecond)
	}
}

func (s *system) destroy(ctx context.Context) error {
	_, err := s.epx(ctx, "down", "--destroy", "--timeout=2m")
	if err != nil {
		_, stopErr := s.epx(ctx, "down")
		return errors.Join(err, stopErr)
	}
	return nil
}

// epx returns the output of a command. It passes on no variable that could lead epx to another installation or tune the programs.
func (s *system) epx(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, s.sandbox.File("epx"), args...)
	cmd.Env = []string{"EPX_DATA_DIR=" + s.dir}
	for _, name := range []string{"HOME", "PATH", "XDG_CACHE_HOME", "KUBEBUILDER_ASSETS"} {
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("epx %s: %w\n%s", strings.Join(args, " "), err, &problems)
	}
	return strings.TrimSpace(string(out)), nil
}

func (s *system) apply(ctx context.Context, name, manifest string) error {
	file := s.sandbox.File(name + ".yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		return err
	}
	_, err := s.epx(ctx, "apply", "-f", file)
	return err
}

func (s *system) cooldowns(ctx context.Context, host string) (int, error) {
	out, err := s.epx(ctx, "get", "cooldowns", "--target", host, "-o", "json")
	if err != nil {
		return 0, err
	}
	var all []json.RawMessage
	err = json.Unmarshal([]byte(out), &all)
	return len(all), err
}
