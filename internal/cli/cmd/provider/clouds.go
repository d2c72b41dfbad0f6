package provider

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
)

// cloud is what the command knows of a provider type.
type cloud struct {
	// fileKey is the key of the block that names the file with the credentials.
	fileKey string
	// variable is the usual source of the credentials.
	variable string
	// endpointVariable can name another API.
	endpointVariable string
	// read returns what the environment says. For an existing provider, it uses only credentials that a variable names.
	read func(env variables, isNew bool) (account, error)
}

var clouds = map[string]cloud{
	"hetzner": {"tokenFile", "HCLOUD_TOKEN", "HCLOUD_ENDPOINT", func(env variables, isNew bool) (account, error) {
		return env.token(isNew, env.first("HCLOUD_ENDPOINT"), "HCLOUD_TOKEN")
	}},
	"digitalocean": {"tokenFile", "DIGITALOCEAN_ACCESS_TOKEN", "DIGITALOCEAN_API_URL", func(env variables, isNew bool) (account, error) {
		return env.token(isNew, env.first("DIGITALOCEAN_API_URL"), "DIGITALOCEAN_ACCESS_TOKEN", "DIGITALOCEAN_TOKEN")
	}},
	"aws": {"credentialsFile", "AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", "AWS_ENDPOINT_URL", readAWS},
	"gcp": {"credentialsFile", googleVariable, "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE", readGCP},
}

// account is what the environment says about a cloud.
type account struct {
	// source names the origin of the credentials for the user, and is empty if there are none.
	source      string
	credentials providersetup.Credentials
	profile     string
	// file is the content of the provider's credentials file.
	file                      []byte
	endpoint, region, project string
	// login is the absolute path of a file that each new login replaces. The provider refers to it, because a copy would expire.
	login string
	// attached says that the host itself provides the credentials.
	attached bool
}

type variables func(string) string

// first returns the first value that is not blank.
func (env variables) first(names ...string) string {
	for _, name := range names {
		if value := strings.TrimSpace(env(name)); value != "" {
			return value
		}
	}
	return ""
}

var secretForm = regexp.MustCompile(`^[!-~]*$`)

const maxSecret, maxKeyFile = 4000, 64 << 10

func (env variables) checkSecrets(names ...string) error {
	for _, name := range names {
		if value := env.first(name); len(value) > maxSecret || !secretForm.MatchString(value) {
			return exit.Usagef("%s must be one word of at most %d ASCII characters", name, maxSecret)
		}
	}
	return nil
}

func (env variables) token(required bool, endpoint string, names ...string) (account, error) {
	for _, name := range names {
		if token := env.first(name); token != "" {
			a := account{source: name, credentials: providersetup.Credentials{Token: token}, file: []byte(token + "\n"), endpoint: endpoint}
			return a, env.checkSecrets(name)
		}
	}
	if required {
		return account{}, exit.Usagef("set %s to an API token that may read and write", names[0])
	}
	return account{endpoint: endpoint}, nil
}

func readAWS(env variables, isNew bool) (account, error) {
	const keyID, secret, token = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"
	a := account{endpoint: env.first("AWS_ENDPOINT_URL"), region: env.first("AWS_REGION", "AWS_DEFAULT_REGION")}
	keys := providersetup.Credentials{KeyID: env.first(keyID), Secret: env.first(secret), Token: env.first(token)}
	profile := env.first("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
	switch {
	case (keys.KeyID == "") != (keys.Secret == ""):
		return a, exit.Usagef("set both %s and %s, or neither", keyID, secret)
	case keys.KeyID != "":
		a.source, a.credentials, a.file = keyID, keys, awsFile(keys)
		return a, env.checkSecrets(keyID, secret, token)
	case profile != "" || isNew:
		a.profile = cmp.Or(profile, "default")
		a.source = "the AWS profile " + a.profile
	}
	return a, nil
}

func awsFile(c providersetup.Credentials) []byte {
	file := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", c.KeyID, c.Secret)
	if c.Token != "" {
		file = fmt.Appendf(file, "aws_session_token = %s\n", c.Token)
	}
	return file
}
