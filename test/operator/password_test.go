package operator

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestAPodRefusesNoLeaseWhileItsPasswordChanges(t *testing.T) {
	if _, err := os.Stat("/usr/lib/squid/basic_ncsa_auth"); err != nil {
		t.Skip("squid is not installed; hack/install test installs it")
	}
	t.Parallel()
	n := newWorld(t).newNodes(163)
	n.run = n.squid
	leases := n.start().client(t)

	// While probes fail, none confirms the new password, so leases carry the old one.
	var probesFail atomic.Bool
	probed := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if probesFail.Load() {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		noContent(w, r)
	})
	n.add("exit", n.inPod(), func(s *v1alpha1.ProxySpec) {
		s.HealthCheck.URL, s.HealthCheck.FailureThreshold = probed.URL, new(int32(100))
	})
	n.allReady()

	status := func(proxy *url.URL) int {
		c := http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, Timeout: eventually.DefaultLimit}
		res, err := c.Get(n.origin)
		fatal(t, err)
		res.Body.Close()
		return res.StatusCode
	}

	var last *url.URL // the last lease with the old password
	granted, refused := 0, 0
	useALease := func() (changed bool) {
		l, err := leases.Acquire(t.Context(), api.Request{})
		fatal(t, err)
		defer func() { fatal(t, l.Release(t.Context())) }()
		proxy, err := l.HTTPProxy(nil)
		fatal(t, err)

		if granted++; status(proxy) != http.StatusNoContent {
			refused++
		}
		if password, _ := proxy.User.Password(); password == "first-password" {
			last = proxy
			return false
		}
		return true
	}
	statusWith := func(password string) int {
		proxy := *last
		proxy.User = url.UserPassword("crawler", password)
		return status(&proxy)
	}

	useALease()
	probesFail.Store(true)
	fatal(t, n.c.Update(t.Context(), n.credentials("crawler", "second-password")))
	eventually.True(t, "the Pod accepting the new password", func() bool { return statusWith("second-password") == http.StatusNoContent })

	// The full tier goes on until Squid's cache can no longer have the old password.
	until := time.Now()
	if tier.All() {
		until = until.Add(11 * time.Second)
	}
	eventually.True(t, "leases with the old password", func() bool {
		late := !time.Now().Before(until)
		if useALease() {
			t.Fatal("a lease has the new password, which no probe has confirmed")
		}
		return late
	})

	probesFail.Store(false)
	eventually.True(t, "a lease with the new password", useALease)
	if got := status(last); refused > 0 || got != http.StatusNoContent {
		t.Errorf("%d of %d new leases were refused, and the last one with the old password now gets %d", refused, granted, got)
	}

	if got := statusWith("neither"); got != http.StatusProxyAuthRequired {
		t.Errorf("a wrong password gets %d", got)
	}

	t.Run("the old password expires", func(t *testing.T) {
		tier.Full(t, "waits for more than a minute")
		eventually.Within(3*time.Minute).True(t, "407 for the old password", func() bool {
			useALease()
			return status(last) == http.StatusProxyAuthRequired
		})
		if refused > 0 {
			t.Errorf("%d of %d new leases were refused", refused, granted)
		}
		t.Logf("%d leases were used", granted)
	})
}

// squid runs the Pod's own command and environment, with a directory in place of each volume.
func (n *nodes) squid(pod *corev1.Pod, address string) (container, error) {
	dir, err := os.MkdirTemp("", "epx-pod-") // Squid may run as another user, who cannot access t.TempDir
	if err != nil {
		return container{}, err
	}

	// Like the kubelet, mount swaps all files at once.
	mounted, version := filepath.Join(dir, "secret"), 0
	mount := func() error {
		var secret corev1.Secret
		version++
		next := fmt.Sprint(mounted, version)
		err := errors.Join(n.c.Get(n.Context(), client.ObjectKeyFromObject(pod), &secret), os.Mkdir(next, 0o755))
		for name, data := range secret.Data {
			err = errors.Join(err, os.WriteFile(filepath.Join(next, name), data, 0o644))
		}
		return errors.Join(err, os.Symlink(next, mounted+".new"), os.Rename(mounted+".new", mounted))
	}

	spec := pod.Spec.Containers[0]
	here := strings.NewReplacer("/run/egress-proxy", dir, "/etc/egress-proxy", mounted, fmt.Sprint("http_port ", n.port), "http_port "+address,
		"stdio:/dev/stdout", "stdio:"+dir+"/access.log")
	cmd := exec.Command(spec.Command[0], spec.Command[1], here.Replace(spec.Command[2]))
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/bin"}
	for _, v := range spec.Env {
		cmd.Env = append(cmd.Env, v.Name+"="+here.Replace(v.Value))
	}

	if user := int(*pod.Spec.SecurityContext.RunAsUser); os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user), Gid: uint32(user)}}
		err = os.Chown(dir, user, user)
	}
	if err := errors.Join(err, mount()); err != nil {
		return container{}, err
	}
	return container{refresh: mount, stop: func() { cmd.Process.Kill(); cmd.Wait(); os.RemoveAll(dir) }}, cmd.Start()
}
