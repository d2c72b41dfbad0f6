package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
)

const awsFileKey = "credentialsFile"

func aws() Type {
	return Type{
		Name: "aws",
		Causes: Causes{
			Unanswered: cloudFirewall,
			Log:        "the VM's console output with aws ec2 get-console-output --latest" + seeLogGuide,
		},
		Cloud: &Cloud{
			MachineType:  "t4g.micro",
			Zonal:        true,
			ExamplePlace: func(b Block) string { return cmp.Or(slices.Sorted(maps.Keys(b.Child("subnets")))...) },
			Setup: Setup{
				Help: "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or else\n" +
					"AWS_PROFILE or the default profile; AWS_REGION, AWS_ENDPOINT_URL",
				CredentialsVariable: "AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
				EndpointVariable:    "AWS_ENDPOINT_URL",
				FileKey:             awsFileKey,
				ScopeKeys:           []string{"account", "region"},
				Region:              RegionRequired,
				Flags: [][]Flag{
					{{
						Name:  "subnet",
						Kind:  List,
						Usage: "`ID` of a public aws subnet; can be repeated (default: the region's default subnets)",
					}},
				},
				Read:           readAWS,
				Configure:      configureAWS,
				UseCredentials: useAWSCredentials,
			},
		},
	}
}

func readAWS(in Input) (a Account, err error) {
	const keyID, secret, token = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"
	a.Discovery.Subnets = in.Flags["subnet"]
	keys := providersetup.Credentials{KeyID: in.Variable(keyID), Secret: in.Variable(secret), Token: in.Variable(token)}
	profile := in.Variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
	switch {
	case (keys.KeyID == "") != (keys.Secret == ""):
		return a, fmt.Errorf("set both %s and %s, or neither", keyID, secret)
	case keys.KeyID != "":
		a.Source = keyID
		a.Discovery.Credentials = keys
		return a, in.checkSecrets(keyID, secret, token)
	case profile != "" || in.IsNew:
		a.Discovery.Profile = cmp.Or(profile, "default")
		a.Source = "the AWS profile " + a.Discovery.Profile
	}
	return a, nil
}

// configureAWS uses the region of the environment only for a new provider, because a shell often
// has it set for other work.
func configureAWS(b Block, in Input, _ Account) error {
	region := in.Flag("region")
	if in.IsNew {
		region = cmp.Or(region, in.Variable("AWS_REGION", "AWS_DEFAULT_REGION"))
	}
	if region != "" {
		b["region"] = region
	}
	return nil
}

func useAWSCredentials(b Block, in Input, a Account, found providersetup.Credentials) (file []byte, notes []string) {
	keys := cmp.Or(found, a.Discovery.Credentials)
	if keys.KeyID == "" {
		delete(b, awsFileKey)
		b["profile"] = a.Discovery.Profile
		notes = []string{"The credentials of " + a.Source +
			" are temporary, so the operator uses the profile itself. Keep it logged in while VMs exist."}
		if in.Variable("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE") != "" {
			notes = append(notes,
				"Warning: epx up needs the same AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE to find it.")
		}
		return nil, notes
	}

	delete(b, "profile")
	if a.Discovery.Credentials.Token != "" {
		notes = []string{
			"Warning: AWS_SESSION_TOKEN expires, and the operator then cannot delete VMs until you repeat this command. Prefer AWS_PROFILE or a permanent key.",
		}
	}

	file = fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", keys.KeyID, keys.Secret)
	if keys.Token != "" {
		file = fmt.Appendf(file, "aws_session_token = %s\n", keys.Token)
	}
	return file, notes
}
