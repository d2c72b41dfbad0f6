// Package providersetup is the protocol between epx create provider and the operator's program,
// which has the clouds' SDKs. Both programs come from one release, so the protocol can change
// freely.
package providersetup

// Command is the argument that makes the operator read a Request from standard input, write a
// Response and exit. It must be the only argument. Both messages are JSON.
const Command = "setup-provider"

// Step is the part of a provider's setup that a Request asks for.
type Step string

// These are the steps that a Request can ask for.
const (
	// Discover asks the cloud for the values that identify the account in the provider's block of
	// the providers file.
	Discover Step = "discover"
	// Check validates the provider's block of the providers file and, except in a dry run, runs the
	// provider's health check.
	Check Step = "check"
)

// Credentials are a token, or an AWS key with an optional session token.
type Credentials struct {
	KeyID  string
	Secret string
	Token  string
}

// String hides the credentials from formatting.
func (Credentials) String() string { return "Credentials{hidden}" }

// Request asks for one setup step for the provider called Name. File is the content of a whole
// providers file that includes this provider.
type Request struct {
	Step Step
	File []byte
	Name string
	// Credentials replace the credentials that the provider's configuration names. If Profile names an
	// AWS profile, that profile's credentials are used instead. Only the step Discover uses them.
	Credentials Credentials
	Profile     string
	// Subnets are the IDs of the AWS subnets to use instead of the default ones.
	Subnets []string
	// DryRun forbids changes in the cloud.
	DryRun bool
}

// Response is the result of one step of setting up a provider.
type Response struct {
	// Keys holds the settings to write into the provider's block of the providers file. The values
	// are strings, or lists or maps of strings.
	Keys map[string]any
	// Credentials holds the credentials of the AWS profile Request.Profile, unless they are of a
	// kind that expires.
	Credentials Credentials
	// Notes are messages about the setup step, to be shown to the user.
	Notes []string
	// Error says why the step failed, without secrets.
	Error string
	// Invalid says that the setup step failed because of a mistake in the providers file or in the
	// request.
	Invalid bool
}
