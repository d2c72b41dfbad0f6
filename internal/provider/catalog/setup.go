package catalog

import (
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
)

// Setup tells epx create provider how to fill in the block of a cloud. The command itself sets the
// keys endpoint and firewall. It reports the errors of Read and Configure as invalid input.
type Setup struct {
	// Help lists the environment variables, and may have several lines.
	Help string
	// CredentialsVariable is the usual source of the credentials.
	CredentialsVariable string
	// EndpointVariable can name another API.
	EndpointVariable string
	// FileKey is the key of the block that names the file with the credentials.
	FileKey string
	// ScopeKeys are the keys, besides endpoint, that say where the provider looks for its instances.
	ScopeKeys []string
	// Region says whether the type takes --region.
	Region Region
	// Flags are those that only this type takes. The flags of one group are rejected together for
	// other types.
	Flags [][]Flag

	// Read returns the account that the input names. For an existing provider, it uses only
	// credentials that a variable names.
	Read func(Input) (Account, error)
	// Configure, if set, writes the flags into the block before the cloud is asked.
	Configure func(Block, Input, Account) error
	// UseCredentials, if set, prepares the block for new credentials. found are those that the
	// provider's Discover has returned. It returns notes for the user, and the content of the file to
	// store under FileKey, which is nil if the block needs none. The default stores Account.File.
	UseCredentials func(b Block, in Input, a Account, found providersetup.Credentials) (file []byte, notes []string)
}

// Region says whether a provider is limited to one region.
type Region int

// A provider of a type with AllRegions takes no --region.
const (
	AllRegions Region = iota
	RegionOptional
	RegionRequired
)

// Flag is a flag of epx create provider. No two types may use the same name.
type Flag struct {
	Name, Usage string
	Kind        FlagKind
	// Form, if set, must match the value of a Text flag. Want describes that form in the error.
	Form *regexp.Regexp
	Want string
}

// FlagKind says what value a flag takes.
type FlagKind int

// A Text flag takes one value, a Switch takes none, and a List can be repeated.
const (
	Text FlagKind = iota
	Switch
	List
)

// Input is what the user has given to one run of the command.
type Input struct {
	// Getenv returns an environment variable.
	Getenv func(string) string
	// Flags has the values of --region and of the types' flags, unless they are empty or false.
	Flags map[string][]string
	// IsNew is true if the providers file lacks the provider.
	IsNew bool
}

// Flag returns the value of a Text flag, "true" for a Switch that is on, and otherwise "".
func (in Input) Flag(name string) string { return strings.Join(in.Flags[name], ",") }

// Variable returns the first of the environment variables that is not blank.
func (in Input) Variable(names ...string) string {
	for _, name := range names {
		if value := strings.TrimSpace(in.Getenv(name)); value != "" {
			return value
		}
	}
	return ""
}

// Account is what the input says about a cloud.
type Account struct {
	// Source names the origin of the credentials for the user, and is empty if there are none.
	Source string
	// Discovery has the fields of the request that the provider's Discover needs to find the account.
	Discovery providersetup.Request
	// File is the content of the provider's credentials file.
	File []byte

	// project is the one that the credentials belong to.
	project string
	// login is the absolute path of a file that each new login replaces. The provider refers to it,
	// because a copy would expire.
	login string
}

// Block is a mapping of the providers file, such as the block of a provider's type.
type Block map[string]any

// Text returns the string under key, or "".
func (b Block) Text(key string) string {
	text, _ := b[key].(string)
	return text
}

// Child returns the mapping under key, or nil.
func (b Block) Child(key string) Block {
	child, _ := b[key].(map[string]any)
	return child
}

// Edit replaces the mapping under key with a copy, and returns that copy.
func (b Block) Edit(key string) Block {
	child := map[string]any{}
	maps.Copy(child, b.Child(key))
	b[key] = child
	return child
}

// MaxCredentialsFile is the size in bytes of the largest credentials file that is read.
const MaxCredentialsFile = 64 << 10

const maxSecret = 4000

var secretForm = regexp.MustCompile(`^[!-~]*$`)

func (in Input) checkSecrets(names ...string) error {
	for _, name := range names {
		if value := in.Variable(name); len(value) > maxSecret || !secretForm.MatchString(value) {
			return fmt.Errorf("%s must be one word of at most %d ASCII characters", name, maxSecret)
		}
	}
	return nil
}

// tokenSetup returns the Setup of a cloud that needs only an API token, in the file that the key
// tokenFile names. The provider's Discover finds the value of scopeKey.
func tokenSetup(scopeKey, endpointVariable string, tokenVariables ...string) Setup {
	return Setup{
		Help:                strings.Join(tokenVariables, " or ") + ", " + endpointVariable,
		CredentialsVariable: tokenVariables[0],
		EndpointVariable:    endpointVariable,
		FileKey:             "tokenFile",
		ScopeKeys:           []string{scopeKey},
		Read:                func(in Input) (Account, error) { return readToken(in, tokenVariables) },
	}
}

func readToken(in Input, variables []string) (Account, error) {
	for _, name := range variables {
		if token := in.Variable(name); token != "" {
			a := Account{Source: name, File: []byte(token + "\n")}
			a.Discovery.Credentials.Token = token
			return a, in.checkSecrets(name)
		}
	}

	if in.IsNew {
		return Account{}, fmt.Errorf("set %s to an API token that may read and write", variables[0])
	}
	return Account{}, nil
}
