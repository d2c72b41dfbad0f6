// Package epxup runs epx up for the benchmarks that crawl, and uses it as a user would.
package epxup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// SiteCertificates is the file in the sandbox that gateways trust.
const SiteCertificates = "sites.crt"

// System is one epx up.
type System struct {
	Sandbox *harness.Sandbox
	Dir     standalone.Dir
	// Up and Authority, the CA for inspection in PEM form, are set by Start.
	Up        standalone.Running
	Authority []byte
	// Env has further variables for epx and the programs that it starts.
	Env     []string
	kube    dynamic.Interface
	members *members
}

// New returns a system that is not started yet. The sandbox must have the programs.
func New(sandbox *harness.Sandbox) *System {
	return &System{Sandbox: sandbox, Dir: standalone.Dir(sandbox.File("data"))}
}

// Start runs epx up with the flags, and blocks until it is ready. The system gets a local provider for
// each name in exits, and trusts the sites' certificates, which are in PEM form. Give each crawl its
// own provider, because a pool replaces a member whose address was banned during another crawl.
func (s *System) Start(ctx context.Context, exits map[string]netip.Prefix, certificates []byte, flags ...string) error {
	harness.Note("starting epx up for %d crawls", len(exits))
	providers := []byte("providers:\n")
	for name, addresses := range exits {
		const entry = "- {name: %s, type: local, local: {host: bench, stateDir: %q, allowDestinations: [127.0.0.0/8], pool: [{listen: %s}]}}\n"
		providers = fmt.Appendf(providers, entry, name, s.Sandbox.File(name), addresses)
	}

	sites := s.Sandbox.File(SiteCertificates)
	err := errors.Join(os.MkdirAll(string(s.Dir), 0o700), os.WriteFile(s.Dir.Providers(), providers, 0o600), os.WriteFile(sites, certificates, 0o600))
	if err != nil {
		return err
	}

	args := []string{"up", "--demo", "--detach", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0", "--gateway-arg=--site-ca-file=" + sites, "-o", "json"}
	up, err := s.Epx(ctx, append(args, flags...)...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(up), &s.Up); err != nil {
		return err
	}

	authority, err := s.Epx(ctx, "ca")
	if err != nil {
		return err
	}
	s.Authority = []byte(authority)

	config, err := clientcmd.BuildConfigFromFlags("", s.Dir.Kubeconfig())
	if err != nil {
		return err
	}
	if s.kube, err = dynamic.NewForConfig(config); err != nil {
		return err
	}
	if s.members, err = watchMembers(ctx, s.kube); err != nil {
		return err
	}
	return awaitProviders(ctx, s.kube, len(exits))
}

// awaitProviders waits until the operator has published n providers, because epx create pool
// rejects a provider that has not been published.
func awaitProviders(ctx context.Context, kube dynamic.Interface, n int) error {
	for {
		list, err := kube.Resource(v1alpha1.GroupVersion().WithResource("providerhealths")).List(ctx, metav1.ListOptions{})
		if err != nil || len(list.Items) == n {
			return err
		}
		harness.Wait(ctx, 100*time.Millisecond)
	}
}

// Destroy deletes the proxies and stops epx up.
func (s *System) Destroy(ctx context.Context) error {
	_, err := s.Epx(ctx, "down", "--destroy", "--timeout=2m")
	if err != nil {
		_, stopErr := s.Epx(ctx, "down")
		return errors.Join(err, stopErr)
	}
	return nil
}

// Epx runs an epx command and returns its output. It passes on no environment variable that could
// point epx to another installation or change the programs' settings.
func (s *System) Epx(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, s.Sandbox.File("epx"), args...)
	cmd.Env = append([]string{"EPX_DATA_DIR=" + string(s.Dir)}, s.Env...)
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

// URL returns the gateway's URL with credentials. selector is a flag of epx url, such as --pool=NAME.
func (s *System) URL(ctx context.Context, selector string, inspect bool) (*url.URL, error) {
	address, err := s.Epx(ctx, "url", selector, "--inspect="+strconv.FormatBool(inspect))
	if err != nil {
		return nil, err
	}
	return url.Parse(address)
}

// Members returns every Proxy that a pool has ever created.
func (s *System) Members(pool string) ([]Member, error) { return s.members.of(pool) }
