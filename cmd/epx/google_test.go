//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/cloudaccount"
)

const (
	newGoogleProvider = "cloud --type gcp --project project-a --source-range 198.18.0.7"
	gcloudLogin       = ".config/gcloud/application_default_credentials.json"
)

// googleUser has an emulated account, with a token endpoint and a metadata server.
type googleUser struct {
	*user
	account *cloudaccount.Account
}

func newGoogleUser(t *testing.T) googleUser {
	u := newUser(t)
	account, err := cloudaccount.Open("gcp", u.home)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(account.Close)
	u.env = append(u.env, account.Env...)
	return googleUser{u, account}
}

func (u googleUser) logIn() {
	gcloud := exec.Command("sh", filepath.Join(u.account.Bin, "gcloud"), "auth", "application-default", "login")
	gcloud.Env = u.env
	if out, err := gcloud.CombinedOutput(); err != nil {
		u.t.Fatalf("%v: %s", err, out)
	}
}

func TestGoogle_DestroyNeedsOnlyANewLogin(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := newGoogleUser(t)
	u.logIn()
	u.createProvider(nil, 0, "Warning: this login can expire", newGoogleProvider)
	u.up("--operator-arg=--provider-check-interval=1s")
	u.epx("create", "pool", "de", "--provider=cloud", "--zone=europe-west3-a", "--cloud-init=default", "--tls")
	if err := os.Remove(filepath.Join(u.home, cloudaccount.SessionFile)); err != nil {
		t.Fatal(err)
	}

	const remedy = "run gcloud auth application-default login"
	u.expect(1, remedy, "doctor", "--provider=cloud")
	eventually.Succeeds(t, "the deletion naming the remedy", func() error {
		return hasAll(u.run("", "down", "--destroy", "--timeout=1s").stderr, []string{remedy})
	})
	u.interruptAt(remedy, "down", "--destroy").reads(t, 130, "interrupted", "Instances may be left")
	if u.account.Billed() == 0 {
		t.Fatal("the VM was deleted without a login")
	}

	u.logIn()
	u.expect(0, "Deleted all instances", "down", "--destroy")
	if n := u.account.Billed(); n > 0 {
		t.Errorf("%d resources are still billed", n)
	}
}

func TestGoogle_ACopiedLoginStaysUntilTheVariableNamesAnother(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	u := newGoogleUser(t)
	u.logIn()
	u.createProvider(nil, 0, "Added", newGoogleProvider)

	// Earlier releases stored a copy.
	const copied = ".local/share/epx/credentials/cloud-abcdefgh.secret"
	login, err := os.ReadFile(filepath.Join(u.home, gcloudLogin))
	if err != nil {
		t.Fatal(err)
	}

	u.save(copied, string(login))
	u.save(".local/share/epx/epx.lock", "")
	text, _ := u.providers()
	u.save(".local/share/epx/providers.yaml", strings.Replace(text, gcloudLogin, copied, 1))
	u.createProvider(nil, 0, "is up to date", newGoogleProvider)
	u.logIn()
	u.createProvider(nil, 1, "GOOGLE_APPLICATION_CREDENTIALS set to that file", "cloud")
	u.createProvider([]string{"GOOGLE_APPLICATION_CREDENTIALS=" + gcloudLogin}, 0, "Updated", "cloud")
	u.logIn()
	u.createProvider(nil, 0, "is up to date", "cloud")
}

func TestGoogle_AWorkforceLoginIsNotCopied(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	u := newGoogleUser(t)
	u.logIn()
	login, err := os.ReadFile(filepath.Join(u.home, gcloudLogin))
	if err != nil {
		t.Fatal(err)
	}

	u.save(gcloudLogin,
		strings.NewReplacer("authorized_user", "external_account_authorized_user",
			"token_uri", "token_url").Replace(string(login)))
	u.createProvider(nil, 0, "Warning: this login can expire", newGoogleProvider)
	if text, credentials := u.providers(); !strings.Contains(text, gcloudLogin) || len(credentials) > 0 {
		t.Errorf("there are %d copies of credentials for\n%s", len(credentials), text)
	}
}

func TestGoogle_AnAttachedAccountNeedsNoFile(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	u := newGoogleUser(t)
	u.createProvider(nil, 2, "pass --attached-account", newGoogleProvider)
	u.createProvider(nil, 0, "Added", newGoogleProvider+" --attached-account")
	if text, credentials := u.providers(); strings.Contains(text, "credentialsFile") || len(credentials) > 0 {
		t.Errorf("the credentials are %q for\n%s", credentials, text)
	}

	u.createProvider([]string{"GOOGLE_APPLICATION_CREDENTIALS=key.json"}, 2,
		"unset GOOGLE_APPLICATION_CREDENTIALS", "cloud --attached-account")
	u.logIn()
	u.createProvider(nil, 2, "that login takes precedence", "cloud --attached-account")
}

func TestGoogle_NetworkFlagsTakeNamesAndURLs(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	u := newGoogleUser(t)
	u.logIn()
	u.createProvider(nil, 2, "--subnetwork needs --region", newGoogleProvider+" --subnetwork de")
	u.createProvider(nil, 2, "only for the type gcp", "other --type hetzner --source-range 198.18.0.7 --network own")

	for flags, want := range map[string][]string{
		"--region europe-west3 --network own --subnetwork de": {
			"network: global/networks/own", "europe-west3: regions/europe-west3/subnetworks/de",
		},
		"--region us-east1 --network projects/project-a/global/networks/own --subnetwork projects/project-a/regions/us-east1/subnetworks/us": {
			"network: projects/project-a/global/networks/own",
			"us-east1: projects/project-a/regions/us-east1/subnetworks/us",
		},
	} {
		u.createProvider(nil, 0, "the provider cloud", newGoogleProvider+" "+flags)
		text, _ := u.providers()
		if err := hasAll(text, want); err != nil {
			t.Error(err)
		}
	}
}
