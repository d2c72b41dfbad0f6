package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
)

const (
	googleFileKey  = "credentialsFile"
	googleVariable = "GOOGLE_APPLICATION_CREDENTIALS"
	googleLogin    = "gcloud auth application-default login"
	gcloudFile     = "application_default_credentials.json"
)

// These patterns tell a name from a URL. The provider validates the rest of a URL.
var (
	networkForm    = regexp.MustCompile(`^(?:\S{0,256}global/networks/)?[a-z][-a-z0-9]{0,62}$`)
	subnetworkForm = regexp.MustCompile(`^(?:\S{0,256}regions/([-a-z0-9]{1,63})/subnetworks/)?[a-z][-a-z0-9]{0,62}$`)
)

func gcp() Type {
	return Type{
		Name: "gcp",
		Causes: Causes{
			Unanswered: cloudFirewall,
			Log:        "the VM's console output with gcloud compute instances get-serial-port-output" + seeLogGuide,
		},
		Cloud: &Cloud{
			MachineType:  "e2-micro",
			Image:        "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64",
			Zonal:        true,
			ExamplePlace: exampleGoogleZone,
			Setup: Setup{
				Help: googleVariable + ", or else gcloud's application default\n" +
					"credentials; GOOGLE_CLOUD_PROJECT, CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE",
				CredentialsVariable: googleVariable,
				EndpointVariable:    "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE",
				FileKey:             googleFileKey,
				ScopeKeys:           []string{"project"},
				Region:              RegionOptional,
				Flags: [][]Flag{
					{{
						Name:  "project",
						Usage: "`ID` of the gcp project (default: the variable's, or that in the credentials)",
					}},
					{{
						Name:  "attached-account",
						Kind:  Switch,
						Usage: "use the service account of the Google VM that runs epx up; only for gcp",
					}},
					{{
						Name: "network", Usage: "`NAME` or URL of the gcp network (default: the network named default)",
						Form: networkForm, Want: "a name, or a URL such as projects/PROJECT/global/networks/NAME",
					}, {
						Name:  "subnetwork",
						Usage: "`NAME` or URL of the gcp subnetwork, which a custom-mode network needs; a name needs --region",
						Form:  subnetworkForm,
						Want:  "a name, or a URL such as projects/PROJECT/regions/REGION/subnetworks/NAME",
					}},
				},
				Read:           readGCP,
				Configure:      configureGCP,
				UseCredentials: useGoogleCredentials,
			},
		},
	}
}

func exampleGoogleZone(b Block) string {
	region := "europe-west3"
	if regions, _ := b["regions"].([]any); len(regions) > 0 {
		region, _ = regions[0].(string)
	}
	return region + "-b" // Some regions have no zone a.
}

func defaultGcloudDir(in Input) string {
	return filepath.Join(in.Getenv("HOME"), ".config", "gcloud")
}

func readGCP(in Input) (Account, error) {
	if in.Flag("attached-account") != "" {
		return readAttachedAccount(in)
	}
	if path := in.Getenv(googleVariable); path != "" {
		return readGoogleFile(path, googleVariable)
	}
	if !in.IsNew {
		return Account{}, nil
	}

	path := filepath.Join(cmp.Or(in.Getenv("CLOUDSDK_CONFIG"), defaultGcloudDir(in)), gcloudFile)
	if _, err := os.Stat(path); err != nil {
		return Account{},
			fmt.Errorf("set %s to the path of a service account key, run %s, or pass --attached-account on a Google VM",
				googleVariable, googleLogin)
	}
	return readGoogleFile(path, "gcloud's application default credentials")
}

func readGoogleFile(path, source string) (Account, error) {
	var key struct {
		Type         string `json:"type"`
		Project      string `json:"project_id"`
		QuotaProject string `json:"quota_project_id"`
	}

	// Neither error is shown: the variable may hold the key itself, and the parser quotes the file.
	data, err := filewatch.Read(path, MaxCredentialsFile)
	if err != nil || json.Unmarshal(data, &key) != nil || key.Type == "" {
		return Account{}, fmt.Errorf("%s: want the path of a readable file with Google credentials in JSON", source)
	}

	a := Account{Source: source, project: cmp.Or(key.Project, key.QuotaProject)}
	if key.Type == "authorized_user" || key.Type == "external_account_authorized_user" ||
		key.Type == "impersonated_service_account" {
		a.login, err = filepath.Abs(path)
		return a, err
	}
	a.File = data
	return a, nil
}

// readAttachedAccount rejects the credentials that Google's SDK would prefer to the host's account.
func readAttachedAccount(in Input) (Account, error) {
	if in.Getenv(googleVariable) != "" {
		return Account{}, fmt.Errorf("--attached-account: unset %s, which takes precedence", googleVariable)
	}
	if _, err := os.Stat(filepath.Join(defaultGcloudDir(in), gcloudFile)); err == nil {
		return Account{},
			errors.New("--attached-account: run gcloud auth application-default revoke, because that login takes precedence")
	}
	return Account{Source: "the attached service account"}, nil
}

// configureGCP uses the project of the environment only for a new provider, because a shell often
// has it set for other work.
func configureGCP(b Block, in Input, a Account) error {
	if region := in.Flag("region"); region != "" {
		b["regions"] = []any{region}
	}
	project := in.Flag("project")
	if in.IsNew {
		project = cmp.Or(project, in.Variable("GOOGLE_CLOUD_PROJECT", "CLOUDSDK_CORE_PROJECT"), a.project)
	}
	if project != "" {
		b["project"] = project
	}

	if b.Text("project") == "" {
		return errors.New("pass --project or set GOOGLE_CLOUD_PROJECT")
	}
	return setGoogleNetwork(b, in.Flag("network"), in.Flag("subnetwork"))
}

// setGoogleNetwork writes the flags into b as URLs, because Compute Engine accepts no bare names.
// Each flag is empty or matches its pattern.
func setGoogleNetwork(b Block, network, subnetwork string) error {
	if strings.Contains(network, "/") {
		b["network"] = network
	} else if network != "" {
		b["network"] = "global/networks/" + network
	}

	if subnetwork == "" {
		return nil
	}

	regions, _ := b["regions"].([]any)
	region := subnetworkForm.FindStringSubmatch(subnetwork)[1]
	if region == "" {
		if len(regions) != 1 {
			return errors.New("--subnetwork needs --region, or the form regions/REGION/subnetworks/NAME")
		}
		region, _ = regions[0].(string)
		subnetwork = "regions/" + region + "/subnetworks/" + subnetwork
	}

	subnetworks := b.Edit("subnetworks")
	if len(regions) > 0 {
		// The provider would reject the subnetwork of a region that --region has replaced.
		maps.DeleteFunc(subnetworks, func(key string, _ any) bool { return !slices.Contains(regions, any(key)) })
	}
	subnetworks[region] = subnetwork
	return nil
}

func useGoogleCredentials(b Block, in Input, a Account, _ providersetup.Credentials) (file []byte, notes []string) {
	delete(b, "anonymous")
	switch {
	case in.Flag("attached-account") != "":
		delete(b, googleFileKey)
		return nil, []string{"Using the service account that is attached to this host."}
	case a.login != "":
		b[googleFileKey] = a.login
		return nil, []string{
			"Using the login in " + a.login + ".",
			"Warning: this login can expire within hours, and the operator then cannot delete VMs until you renew it with " +
				googleLogin + ". " +
				"For unattended use, prefer --attached-account or a service account key.",
		}
	}
	return a.File, nil
}
