// Package cloudaccount emulates, on loopback, everything that a cloud's guide needs: the API, the
// credentials, VMs that run a proxy, and the sites behind those proxies. A VM does not run its
// cloud-init, but takes its certificate and its password from it.
package cloudaccount

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// maxVMs is how many VMs an account can have at a time.
const maxVMs = 8

// Account is a new account at one cloud.
type Account struct {
	// Env has the environment variables that point epx and the SDKs to this account, as NAME=VALUE.
	// They include HOME and the settings for the metadata servers.
	Env []string
	// Bin is a directory to put first in PATH. On Google, it has a stand-in for gcloud.
	Bin string
	// Billed returns the number of VMs that exist, which on Google includes their disks.
	Billed func() int

	home      string
	addresses []string
	// userData returns the cloud-init of the VM with an address, or "".
	userData func(address string) string
	closers  []func()
}

// Open starts an account for a type of provider. It writes its files into home, which must exist.
func Open(kind, home string) (*Account, error) {
	a := &Account{home: home, Bin: filepath.Join(home, "bin")}
	a.Env = []string{"HOME=" + home, "MY_ADDRESS=198.18.0.7", "AWS_EC2_METADATA_DISABLED=true"}

	// Every VM listens on the default port, so each account uses its own loopback network.
	network := fmt.Sprintf("127.%d.%d.", 90+rand.IntN(30), rand.IntN(256))
	for i := range maxVMs {
		a.addresses = append(a.addresses, fmt.Sprint(network, i+1))
	}

	err := a.startAPI(kind)
	if err == nil {
		err = a.startGuests()
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// Close stops all servers.
func (a *Account) Close() {
	for _, stop := range slices.Backward(a.closers) {
		stop()
	}
}

func (a *Account) serve(h http.Handler) *httptest.Server {
	server := httptest.NewServer(h)
	a.closers = append(a.closers, server.Close)
	return server
}

func (a *Account) startAPI(name string) error {
	if err := os.MkdirAll(a.Bin, 0o700); err != nil {
		return err
	}

	if name == "gcp" {
		return a.startGoogle()
	}
	kind := fakecloud.Kind(name)
	if !slices.Contains(fakecloud.Kinds(), kind) {
		return fmt.Errorf("the type %q is not aws, digitalocean, gcp or hetzner", name)
	}

	cloud := fakecloud.New(kind, fakecloud.Options{Addresses: a.addresses})
	limits := kind.NewAccount()
	url := a.serve(cloud).URL
	switch kind {
	case fakecloud.Hetzner:
		limits.NoSSHKey = true
		limits.SoldOut = []string{"cx23"}
		a.Env = append(a.Env, "HCLOUD_ENDPOINT="+url, "HCLOUD_TOKEN="+fakecloud.Secret)
	case fakecloud.DigitalOcean:
		a.Env = append(a.Env, "DIGITALOCEAN_API_URL="+url, "DIGITALOCEAN_ACCESS_TOKEN="+fakecloud.Secret)
	case fakecloud.AWS:
		a.Env = append(a.Env, "AWS_ENDPOINT_URL="+url, "AWS_ACCESS_KEY_ID="+fakecloud.Secret, "AWS_SECRET_ACCESS_KEY="+fakecloud.Secret)
	}
	cloud.SetAccount(limits)

	a.Env = append(a.Env, "GCE_METADATA_HOST="+a.serve(http.NotFoundHandler()).Listener.Addr().String())
	a.Billed = func() int { return len(cloud.Machines()) }
	a.userData = func(address string) string {
		for _, m := range cloud.Machines() {
			if m.IP == address {
				return m.UserData
			}
		}
		return ""
	}
	return nil
}
