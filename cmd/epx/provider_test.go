//go:build linux

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// account is an emulated cloud and the variables that its vendor's tools would use for it.
type account struct {
	*fakecloud.Cloud
	url string
}

func newAccount(t *testing.T, kind fakecloud.Kind, a fakecloud.Account) account {
	cloud := fakecloud.New(kind, fakecloud.Options{
		Addresses: []string{"127.83.0.1", "127.83.0.2", "127.83.0.3", "127.83.0.4"},
	})
	cloud.SetAccount(a)
	server := httptest.NewServer(cloud)
	t.Cleanup(server.Close)
	return account{cloud, server.URL}
}

func (a account) env(secret string) []string {
	return map[fakecloud.Kind][]string{
		fakecloud.Hetzner:      {"HCLOUD_ENDPOINT=" + a.url, "HCLOUD_TOKEN=" + secret + "\r\n"},
		fakecloud.DigitalOcean: {"DIGITALOCEAN_API_URL=" + a.url, "DIGITALOCEAN_TOKEN=" + secret},
		fakecloud.AWS: {
			"AWS_ENDPOINT_URL=" + a.url, "AWS_REGION=eu-central-1",
			"AWS_ACCESS_KEY_ID=" + secret, "AWS_SECRET_ACCESS_KEY=" + secret,
		},
	}[a.Kind]
}

func (a account) admits(ranges ...string) (ok bool) {
	a.Firewalls(func(f *fakecloud.Firewall) {
		ok = ok || slices.EqualFunc(slices.Sorted(slices.Values(f.Inbound)), ranges, func(rule, r string) bool {
			return rule == "tcp 3128 "+r
		})
	})
	return ok
}

// newGoogleAccount returns an emulator that requires a token, and the variables with a key that
// gets one.
func newGoogleAccount(u *user) (*gcpemulator.Emulator, []string) {
	emulator := gcpemulator.New(gcpemulator.Options{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token":
			fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, fakecloud.Secret)
		case r.Header.Get("Authorization") != "Bearer "+fakecloud.Secret:
			w.WriteHeader(http.StatusUnauthorized)
		default:
			emulator.ServeHTTP(w, r)
		}
	}))

	u.t.Cleanup(server.Close)
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		u.t.Fatal(err)
	}

	key, _ := json.Marshal(map[string]string{
		"type": "service_account", "project_id": "project-a",
		"client_email": "proxies@project-a.example", "token_uri": server.URL + "/token",
		"private_key": string(pem.EncodeToMemory(&pem.Block{
			Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private),
		})),
	})
	u.save("key.json", string(key))
	return emulator, []string{
		"GOOGLE_APPLICATION_CREDENTIALS=key.json", "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE=" + server.URL,
	}
}

// save writes a file below the home directory.
func (u *user) save(name, text string) {
	u.t.Helper()
	path := filepath.Join(u.home, name)
	_ = os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
}

// providers returns the providers file and the names of the stored credentials.
func (u *user) providers() (text string, credentials []string) {
	data, _ := os.ReadFile(filepath.Join(u.dir, "providers.yaml"))
	credentials, _ = filepath.Glob(filepath.Join(u.dir, "credentials", "*"))
	return string(data), credentials
}

// createProvider checks the exit code and a part of the output, that no secret is shown, and that a
// failure changes nothing.
func (u *user) createProvider(env []string, code int, text, args string) result {
	u.t.Helper()
	before := fmt.Sprint(u.providers())
	r := u.in(u.t, env...).run("", strings.Fields("create provider "+args)...)
	after := fmt.Sprint(u.providers())
	if r.code != code || !strings.Contains(r.stdout+r.stderr, text) ||
		strings.Contains(r.stdout+r.stderr+after, "sentinel") {
		u.t.Fatalf("%s: %+v, want the exit code %d, %q and no secret; the file is\n%s", args, r, code, text, after)
	}
	if (code != 0 || strings.Contains(args, "--dry-run")) && after != before {
		u.t.Fatalf("%s changed the file to\n%s", args, after)
	}
	return r
}

func TestCreateProvider_FromATokenToAVM(t *testing.T) {
	tier.Full(t, "it starts an epx up of its own")
	t.Parallel()
	u := newUser(t)
	hetzner := newAccount(t, fakecloud.Hetzner, fakecloud.Account{NoSSHKey: true})
	aws, ocean := newAccount(t, fakecloud.AWS,
		fakecloud.Account{}), newAccount(t, fakecloud.DigitalOcean, fakecloud.Account{})
	google, googleEnv := newGoogleAccount(u)
	const home = " --source-range 198.18.0.7"
	up := func() { u.up("--operator-arg=--drift-poll=1s") }

	// One provider precedes the first start, and the others meet a running operator. It never has
	// their variables.
	results := []result{
		u.createProvider(hetzner.env(fakecloud.Secret), 0, "up --detach", "hetzner --type hetzner"+home),
	}
	// The file is a link from here on. The timeout below ends before the operator's first poll of it.
	file, target := filepath.Join(u.dir, "providers.yaml"), filepath.Join(u.home, "providers.yaml")
	if os.Rename(file, target) != nil || os.Symlink(target, file) != nil {
		t.Fatal("cannot link the file")
	}
	up()
	u.save(".aws/config",
		"[profile crawl]\nregion = eu-central-1\ncredential_process = sh -c 'cat \"$HOME/login.json\"'\n")
	u.save("login.json",
		fmt.Sprintf(`{"Version": 1, "AccessKeyId": %q, "SecretAccessKey": %[1]q, "Expiration": "2999-01-01T00:00:00Z"}`,
			fakecloud.Secret))
	results = append(results,
		u.createProvider([]string{"AWS_ENDPOINT_URL=" + aws.url, "AWS_PROFILE=crawl"},
			0, "uses the profile itself", "aws --type aws --timeout 40s"+home),
		u.createProvider(ocean.env(fakecloud.Secret), 0, "its check passed", "ocean --type digitalocean"+home),
		u.createProvider(googleEnv, 0, "its check passed", "google --type gcp --region us-central1"+home))
	_, credentials := u.providers()
	for _, path := range credentials {
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 || len(credentials) != 3 {
			t.Errorf("%s of %q: %v, %v", path, credentials, info, err)
		}
	}

	// Without an operator that knows the instances, the account must stay.
	u.epx("down")
	u.createProvider(ocean.env(fakecloud.OtherSecret), 1, "start epx up and repeat", "ocean --type digitalocean")
	if err := os.Remove(filepath.Join(u.home, "key.json")); err != nil {
		t.Fatal(err)
	}
	up()
	for _, r := range results {
		_, next, _ := strings.Cut(r.stdout, " create pool ")
		u.epx(strings.Fields("create pool " + next + " --no-wait --probe-url " + hetzner.url)...)
	}
	eventually.Succeeds(t, "the VMs getting addresses", func() error {
		if all := u.kubeGet("/apis/crawl.example.com/v1alpha1/proxies"); strings.Count(all,
			`"exitAddress":"`) < len(results) {
			return fmt.Errorf("the Proxies are %s", all)
		}
		return nil
	})
	if left := fmt.Sprint(google.Leftovers()); !strings.Contains(left, "firewall") {
		t.Errorf("the project has no firewall rule: %s", left)
	}

	// A new address needs no token, and a new token needs no address.
	for name, a := range map[string]account{"hetzner": hetzner, "aws": aws, "ocean": ocean} {
		if !a.admits("198.18.0.7/32") {
			t.Errorf("the firewall of %s does not admit the address", name)
		}

		u.createProvider(nil, 0, "Updated the provider", name+" --source-range 198.18.0.9 --source-range 198.19.0.0/24")
		u.createProvider(a.env("mistyped"), 1, "401", name)
		u.createProvider(a.env(fakecloud.RotatedSecret), 0, "Updated the provider", name)
		u.createProvider(a.env(fakecloud.RotatedSecret), 0, `"result": "unchanged"`, name+" -o json")
		eventually.True(t, "the firewall of "+name+" following", func() bool {
			return a.admits("198.18.0.9/32", "198.19.0.0/24")
		})
	}
	if text, credentials := u.providers(); len(credentials) != 4 || len(hetzner.Projects()) != 1 {
		t.Errorf("the credentials are %q and the SSH keys %q for\n%s", credentials, hetzner.Projects(), text)
	}

	// The operator rejects another account while a VM exists, and a file in which another provider
	// is wrong.
	u.createProvider(ocean.env(fakecloud.OtherSecret), 1, "is in use", "ocean --type digitalocean").reads(t,
		1, "epx: with DIGITALOCEAN_TOKEN, the provider ocean moves")
	u.createProvider(nil, 0, "its check passed", "ocean --max-instances 5").reads(t,
		0, "provider ocean: maxInstances: ", " -> 5")
	text, _ := u.providers()
	u.save(".local/share/epx/providers.yaml", text+"- {name: broken, type: hetzner}\n")
	u.createProvider(hetzner.env(fakecloud.Secret), 1, `provider "broken"`, "second --type hetzner"+home)
}

func TestCreateProvider_WithoutARunningOperator(t *testing.T) {
	tier.Full(t, "it runs the operator's program about fifty times")
	t.Parallel()
	u := newUser(t)
	hetzner := newAccount(t, fakecloud.Hetzner, fakecloud.Account{NoSSHKey: true})
	aws := newAccount(t, fakecloud.AWS, fakecloud.Account{NoDefaultVPC: true})
	ocean := newAccount(t, fakecloud.DigitalOcean, fakecloud.Account{NoSSHKey: true})
	_, googleEnv := newGoogleAccount(u)
	token, keys := hetzner.env(fakecloud.Secret), aws.env(fakecloud.Secret)
	const home = " --source-range 198.18.0.7"

	u.createProvider(token, 0, "sourceRanges: [198.18.0.7/32]", "a --type hetzner --dry-run"+home)
	if _, err := os.Stat(u.dir); err == nil || len(hetzner.Projects()) > 0 {
		t.Errorf("the dry run made the data directory or the SSH keys %q", hetzner.Projects())
	}
	for _, c := range []struct {
		env        []string
		code       int
		text, args string
	}{
		{token, 2, "providers.entries", "a --type hetzner --context production" + home},
		{token, 2, "--type is required", "a" + home},
		{token, 2, "--type must be", "a --type kvm" + home},
		{token, 2, "NAME must be", "A --type hetzner" + home},
		{token, 2, "--source-range is required", "a --type hetzner"},
		{token, 2, "--source-range is empty", "a --type hetzner --source-range="},
		{token, 2, "reserved for documentation", "a --type hetzner --source-range 203.0.113.7" + home},
		{token, 2, "all networks are private", "a --type hetzner --source-range 192.168.1.5,10.0.0.0/8"},
		{token, 2, "nearly all addresses", "a --type hetzner --source-range 0.0.0.0/0"},
		{token, 2, "want 198.18.0.0/24", "a --type hetzner --source-range 198.18.0.7/24"},
		{token, 2, "only IPv4", "a --type hetzner --source-range 2001:2::1"},
		{token, 2, "CIDR notation", "a --type hetzner --source-range " + fakecloud.Secret},
		{token, 2, "pass --region to epx create pool", "a --type hetzner --region fsn1" + home},
		{token, 2, "--subnet is only for the type aws", "a --type hetzner --subnet subnet-1000000a" + home},
		{token, 2, "--attached-account is only for the type gcp", "a --type hetzner --attached-account" + home},
		{keys, 2, "--network and --subnetwork are only for the type gcp", "a --type aws --subnetwork exits" + home},
		{token, 2, "maxInstances", "a --type hetzner --max-instances 2000000" + home},
		{token[:1], 2, "set HCLOUD_TOKEN", "a --type hetzner" + home},
		{hetzner.env("Bearer " + fakecloud.Secret), 2, "must be one word", "a --type hetzner" + home},
		{hetzner.env("mistyped"), 1, "with HCLOUD_TOKEN: list SSH keys: 401", "a --type hetzner" + home},
		{ocean.env(fakecloud.Secret), 1, "has no SSH key", "a --type digitalocean" + home},
		{keys[:1], 1, `the AWS profile "default" is missing`, "a --type aws" + home},
		{keys[:3], 2, "set both", "a --type aws" + home},
		{slices.Delete(slices.Clone(keys), 1, 2), 2, "pass --region", "a --type aws" + home},
		{keys, 1, "pass --subnet", "a --type aws" + home},
		{keys, 1, "each in another zone", "a --type aws --subnet subnet-1000000a,subnet-2000000a" + home},
		{googleEnv[1:], 2, "set GOOGLE_APPLICATION_CREDENTIALS", "a --type gcp" + home},
		{googleEnv, 2, "is a zone", "a --type gcp --region us-central1-a" + home},
		{googleEnv, 1, "project-z", "a --type gcp --project project-z" + home},
	} {
		u.createProvider(c.env, c.code, c.text, c.args)
	}

	// The file is a link to one that the user keeps elsewhere.
	const own = "# Mine.\r\nproviders:\r\n    # Here.\r\n    - {name: local, type: local}"
	u.save("dotfiles/providers.yaml", own)
	target := filepath.Join(u.home, "dotfiles/providers.yaml")
	if os.Chmod(target, 0o640) != nil || os.Symlink(target, filepath.Join(u.dir, "providers.yaml")) != nil {
		t.Fatal("cannot link the file")
	}
	u.createProvider(token, 2, `has the type "local"`, "local --type hetzner"+home)
	u.save(".aws/credentials", string(fakecloud.AWS.Credentials(fakecloud.Secret)))
	u.createProvider(keys[:2], 0, "--zone eu-central-1b",
		"aws --type aws --subnet subnet-1000000b --subnet subnet-1000000c"+home)
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			u.in(t, token...).expect(0, "Added the provider",
				strings.Fields(fmt.Sprintf("create provider p%d --type hetzner%s", i, home))...)
		})
	}
	all.Wait()
	text, credentials := u.providers()
	if !strings.HasPrefix(text, own+"\r\n") || strings.Count(text, "\r\n    - name: ") != 5 ||
		len(credentials) != 5 || len(hetzner.Projects()) != 1 {
		t.Errorf("the credentials are %q and the SSH keys %q for\n%q", credentials, hetzner.Projects(), text)
	}
	if info, err := os.Stat(target); err != nil || info.Mode() != 0o640 || info.Size() != int64(len(text)) {
		t.Errorf("the link's target is %v, %v", info, err)
	}

	// A token that is left in the shell neither moves a provider nor writes to its project.
	other := newAccount(t, fakecloud.Hetzner, fakecloud.Account{NoSSHKey: true})
	u.createProvider(other.env(fakecloud.Secret), 2,
		"with HCLOUD_TOKEN and HCLOUD_ENDPOINT, the provider p0 moves", "p0"+home)
	if keys := other.Projects(); len(keys) > 0 {
		t.Errorf("the other project got the SSH keys %q", keys)
	}
	u.createProvider(other.env(fakecloud.Secret), 0, "Updated the provider", "p0 --type hetzner")

	u.save("dotfiles/providers.yaml", "providers: []\n---\nproviders: []\n")
	u.createProvider(token, 2, "line 2: a second document", "a --type hetzner"+home)
}
