// Package providersetup is the protocol between epx create provider and the operator's program, which has the clouds' SDKs. Both
// come from one release, so it can change freely.
package providersetup

// Command is the only argument of an operator that reads a Request from standard input, writes a Response and exits. Both are JSON.
const Command = "setup-provider"

// Step is what a Request asks for.
type Step string

// The steps.
const (
	// Discover asks the cloud for the keys of the provider's block that identify the account.
	Discover Step = "discover"
	// Check validates the block and, except in a dry run, runs the provider's health check.
	Check Step = "check"
)

// Credentials are a token, or an AWS key with an optional session token.
type Credentials struct{ KeyID, Secret, Token string }

// String hides the credentials from formatting.
func (Credentials) String() string { return "Credentials{hidden}" }

// Request concerns the provider Name in File, which is a whole providers file.
type Request struct {
	Step Step
	File []byte
	Name string
	// Credentials, or else the AWS profile, replace the credentials that the block names. Only Discover uses them.
	Credentials Credentials
	Profile     string
	// Subnets are the IDs of the AWS subnets to use instead of the default ones.
	Subnets []string
	// DryRun forbids changes in the cloud.
	DryRun bool
}

// Response is the result of a step.
type Response struct {
	// Keys are to be set in the provider's block. The values are strings, or lists or maps of strings.
	Keys map[string]any
	// Credentials are those of Request.Profile, unless they expire.
	Credentials Credentials
	// Notes are sentences for the user.
	Notes []string
	// Error says why the step failed, without secrets. Invalid is set if the cause is in the file or the request.
	Error   string
	Invalid bool
}
