package provider

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	googleVariable = "GOOGLE_APPLICATION_CREDENTIALS"
	googleLogin    = "gcloud auth application-default login"
	gcloudFile     = "application_default_credentials.json"
)

// googleAccount returns what the environment says apart from the credentials.
func (env variables) googleAccount() account {
	return account{endpoint: env.first("CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE"), project: env.first("GOOGLE_CLOUD_PROJECT", "CLOUDSDK_CORE_PROJECT")}
}

func (env variables) defaultGcloudDir() string {
	return filepath.Join(env("HOME"), ".config", "gcloud")
}

func readGCP(env variables, isNew bool) (account, error) {
	a := env.googleAccount()
	if path := env(googleVariable); path != "" {
		return a.withGoogleFile(path, googleVariable)
	}
	if !isNew {
		return a, nil
	}
	path := filepath.Join(cmp.Or(env("CLOUDSDK_CONFIG"), env.defaultGcloudDir()), gcloudFile)
	if _, err := os.Stat(path); err != nil {
		return a, exit.Usagef("set %s to the path of a service account key, run %s, or pass --attached-account on a Google VM", googleVariable, googleLogin)
	}
	return a.withGoogleFile(path, "gcloud's application default credentials")
}

// withGoogleFile returns a with the credentials in the file at path.
func (a account) withGoogleFile(path, source string) (account, error) {
	var key struct {
		Type         string `json:"type"`
		Project      string `json:"project_id"`
		QuotaProject string `json:"quota_project_id"`
	}
	// Neither error is shown: the variable may hold the key itself, and the parser quotes the file.
	data, err := filewatch.Read(path, maxKeyFile)
	if err != nil || json.Unmarshal(data, &key) != nil || key.Type == "" {
		return a, exit.Usagef("%s: want the path of a readable file with Google credentials in JSON", source)
	}
	a.source = source
	a.project = cmp.Or(a.project, key.Project, key.QuotaProject)
	if key.Type == "authorized_user" || key.Type == "impersonated_service_account" {
		a.login, err = filepath.Abs(path)
		return a, err
	}
	a.file = data
	return a, nil
}

// readAttachedAccount replaces readGCP for --attached-account. It rejects the credentials that Google's SDK would prefer to that account.
func readAttachedAccount(env variables, _ bool) (account, error) {
	a := env.googleAccount()
	if env(googleVariable) != "" {
		return a, exit.Usagef("--attached-account: unset %s, which takes precedence", googleVariable)
	}
	if _, err := os.Stat(filepath.Join(env.defaultGcloudDir(), gcloudFile)); err == nil {
		return a, exit.Usagef("--attached-account: run gcloud auth application-default revoke, because that login takes precedence")
	}
	a.source = "the attached service account"
	a.attached = true
	return a, nil
}
