//go:build e2e

package kvm

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// encrypted is the name of the Proxy that has spec.tls.
const encrypted = "b"

// userData returns the shipped template with a comment that tells versions apart.
func userData(version string) string { return config.CloudInit + "# " + version + "\n" }

func (r *rig) secrets(t *testing.T, name, password string) {
	t.Helper()
	for _, s := range []*corev1.Secret{{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name + "-auth", Labels: map[string]string{v1alpha1.LabelProxyAuth: "true"}},
		Type:       corev1.SecretTypeBasicAuth, StringData: map[string]string{"username": username, "password": password},
	}, {
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name + "-data", Labels: map[string]string{v1alpha1.LabelCloudInit: "true"}},
		StringData: map[string]string{v1alpha1.DefaultCloudInitKey: userData("first")},
	}} {
		must(t, r.client.Create(t.Context(), s))
	}
}

func (r *rig) create(t *testing.T, name string) {
	t.Helper()
	var encryption *v1alpha1.ProxyTLS
	if name == encrypted {
		secret, err := proxytls.NewSecret(name + "-tls")
		must(t, err)
		secret.Namespace = "default"
		must(t, r.client.Create(t.Context(), secret))
		encryption = &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: secret.Name}}
	}

	must(t, r.client.Create(t.Context(), &v1alpha1.Proxy{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name},
		Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeManaged, Provider: "hypervisor", Port: ptr.To[int32](3128),
			Placement:  &v1alpha1.Placement{Zone: "hv1", MachineType: "small", Image: "debian"},
			CloudInit:  &v1alpha1.CloudInit{SecretRef: &v1alpha1.SecretKeyRef{Name: name + "-data"}},
			Auth:       &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: name + "-auth"}},
			TLS:        encryption,
			Attributes: map[string]v1alpha1.AttributeValue{"name": v1alpha1.AttributeValue(name)},
			HealthCheck: &v1alpha1.HealthCheck{
				URL: "http://" + siteAddress + "/healthy", ExpectedStatus: ptr.To[int32](204),
				Interval: v1alpha1.NewDuration(2 * time.Second),
			},
		},
	}))
}

func (r *rig) proxy(ctx context.Context, name string) (*v1alpha1.Proxy, error) {
	p := &v1alpha1.Proxy{}
	return p, r.client.Get(ctx, client.ObjectKey{Namespace: "default", Name: name}, p)
}

// condition returns the status of a condition, and its reason and message. They are Unknown and ""
// if the Proxy lacks the condition.
func condition(p *v1alpha1.Proxy, kind string) (status metav1.ConditionStatus, summary string) {
	c := meta.FindStatusCondition(p.Status.Conditions, kind)
	if c == nil {
		return metav1.ConditionUnknown, ""
	}
	return c.Status, c.Reason + ": " + c.Message
}

// ready waits until the Proxy is Ready with an instance of at least that attempt, and returns it.
func (r *rig) ready(t *testing.T, name string, attempt int64, limit time.Duration) (p *v1alpha1.Proxy, took time.Duration) {
	t.Helper()
	took = wait(t, limit, name+" Ready", func() string {
		var err error
		if p, err = r.proxy(t.Context(), name); err != nil {
			return err.Error()
		}
		status, summary := condition(p, v1alpha1.ConditionReady)
		if status == metav1.ConditionTrue && p.Status.Instance != nil && p.Status.Instance.Attempt >= attempt {
			return ""
		}
		_, provisioned := condition(p, v1alpha1.ConditionProvisioned)
		return summary + "; " + provisioned
	})
	return p, took
}

// The following methods inspect the host, as its administrator would.

// domains returns the UUIDs of all domains by name.
func (r *rig) domains(t *testing.T) map[string]string {
	t.Helper()
	r.connected(t)
	all, _, err := r.libvirt.ConnectListAllDomains(1, 0)
	must(t, err)
	out := map[string]string{}

	for _, d := range all {
		out[d.Name] = uuid.UUID(d.UUID).String()
	}
	return out
}

func (r *rig) connected(t *testing.T) {
	t.Helper()
	if _, err := r.libvirt.ConnectGetLibVersion(); err != nil {
		must(t, r.libvirt.Connect())
	}
}

// volumes returns the names of all volumes, split into those of instances and those of base images.
func (r *rig) volumes(t *testing.T) (instances, bases []string) {
	t.Helper()
	r.connected(t)
	pool, err := r.libvirt.StoragePoolLookupByName(os.Getenv("E2E_KVM_POOL"))
	must(t, err)
	all, _, err := r.libvirt.StoragePoolListAllVolumes(pool, 1, 0)
	must(t, err)

	for _, v := range all {
		if strings.HasPrefix(v.Name, "proxy-") {
			instances = append(instances, v.Name)
		} else {
			bases = append(bases, v.Name)
		}
	}
	return instances, bases
}

// removeBases removes the base images that other tests have left.
func (r *rig) removeBases(t *testing.T) {
	t.Helper()
	_, bases := r.volumes(t)
	pool, err := r.libvirt.StoragePoolLookupByName(os.Getenv("E2E_KVM_POOL"))
	must(t, err)

	for _, name := range bases {
		v, err := r.libvirt.StorageVolLookupByName(pool, name)
		must(t, err)
		must(t, r.libvirt.StorageVolDelete(v, 0))
	}
}

// killQEMU kills the QEMU process of a Proxy's domain, which resembles a power failure.
func (r *rig) killQEMU(t *testing.T, p *v1alpha1.Proxy) {
	t.Helper()
	name := provider.NameFromUID(string(p.UID))
	text, err := os.ReadFile("/run/libvirt/qemu/" + name + ".pid")
	must(t, err)

	var pid int
	_, err = fmt.Sscan(string(text), &pid)
	must(t, err)
	must(t, syscall.Kill(pid, syscall.SIGKILL))
}

func (r *rig) uuidOf(t *testing.T, p *v1alpha1.Proxy) string {
	t.Helper()
	return r.domains(t)[provider.NameFromUID(string(p.UID))]
}

// inGuest runs a shell command in a Proxy's guest through its agent, and fails if the command does.
func (r *rig) inGuest(t *testing.T, p *v1alpha1.Proxy, command string) {
	t.Helper()
	r.connected(t)
	domain, err := r.libvirt.DomainLookupByName(provider.NameFromUID(string(p.UID)))
	must(t, err)

	var response struct {
		Return struct {
			PID, ExitCode int
			Exited        bool
		}
	}
	ask := func(format string, argument any) {
		text, err := r.libvirt.QEMUDomainAgentCommand(domain, fmt.Sprintf(format, argument), 60, 0)
		must(t, err)
		must(t, json.Unmarshal([]byte(strings.Join(text, "")), &response))
	}

	ask(`{"execute": "guest-exec", "arguments": {"path": "/bin/sh", "arg": ["-c", %q]}}`, command)
	wait(t, time.Minute, command, func() string {
		if ask(`{"execute": "guest-exec-status", "arguments": {"pid": %d}}`, response.Return.PID); !response.Return.Exited {
			return "still running"
		}
		return ""
	})
	if code := response.Return.ExitCode; code != 0 {
		t.Errorf("%s in %s: exit code %d", command, p.Name, code)
	}
}

// The following function acts as a crawler.

// fetch sends a request through a proxy, and returns its status and, if the website responded, what
// the website saw.
func fetch(ctx context.Context, proxy func(*http.Request) (*url.URL, error), target string) (status int, seen echo, err error) {
	c := &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		Proxy: proxy, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return 0, seen, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0, seen, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode == http.StatusOK {
		err = json.Unmarshal(body, &seen)
	}
	return resp.StatusCode, seen, err
}
