package cloudaccount

import (
	_ "embed" // for gcloud.sh
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// SessionFile is the file in HOME that holds the token of the current Google login. Removing it
// makes that login expire.
const SessionFile = "google-session"

const attachedToken = "sentinel-attached"

//go:embed gcloud.sh
var gcloud []byte

func (a *Account) startGoogle() error {
	var userData sync.Map
	emulator := gcpemulator.New(gcpemulator.Options{
		Zones:     map[string]string{"europe-west3-a": "europe-west3", "europe-west3-b": "europe-west3"},
		Addresses: a.addresses,
		OnRunning: func(vm gcpemulator.VM) { userData.Store(vm.ExternalIP, vm.Metadata["user-data"]) },
		OnGone:    func(vm gcpemulator.VM) { userData.Delete(vm.ExternalIP) },
	})
	// project-a has the default network, and project-b has only this one.
	emulator.SetNetworks("project-b", gcpemulator.Network{Name: "proxies", Subnetworks: map[string]string{"europe-west3": "proxies-de"}})

	a.userData = func(address string) string {
		value, _ := userData.Load(address)
		text, _ := value.(string)
		return text
	}
	a.Billed = func() (n int) {
		for _, left := range emulator.Leftovers() {
			if !strings.Contains(left.ID, "/firewalls/") {
				n++
			}
		}
		return n
	}

	server := a.serve(googleFrontend{session: filepath.Join(a.home, SessionFile), api: emulator})
	a.Env = append(a.Env, "PROJECT=project-a", "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE="+server.URL, "GCE_METADATA_HOST="+server.Listener.Addr().String())
	return os.WriteFile(filepath.Join(a.Bin, "gcloud"), gcloud, 0o700)
}

// googleFrontend serves the token endpoint and the metadata server. It passes requests that have one
// of their tokens to the API.
type googleFrontend struct {
	session string
	api     http.Handler
}

func (g googleFrontend) isCurrent(token string) bool {
	current, err := os.ReadFile(g.session)
	return err == nil && string(current) == token
}

func (g googleFrontend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const granted = `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`
	w.Header().Set("Content-Type", "application/json")
	bearer := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")

	switch {
	case r.URL.Path == "/computeMetadata/v1/instance/service-accounts/default/token":
		fmt.Fprintf(w, granted, attachedToken)
	case r.URL.Path == "/token" && g.isCurrent(r.FormValue("refresh_token")):
		fmt.Fprintf(w, granted, r.FormValue("refresh_token"))
	case r.URL.Path == "/token":
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"error": "invalid_grant"}`)
	case bearer == attachedToken, g.isCurrent(bearer):
		g.api.ServeHTTP(w, r)
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}
