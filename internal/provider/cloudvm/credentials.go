package cloudvm

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Credentials authenticate requests. Without a KeyID, Token is sent as a bearer token. With one,
// the SDK signs the request.
type Credentials struct{ KeyID, Secret, Token string }

// String hides the credentials from formatting.
func (Credentials) String() string { return "Credentials{hidden}" }

// GoString hides the credentials from %#v.
func (c Credentials) GoString() string { return c.String() }

type credentialsKey struct{}

// CredentialsFrom returns the credentials of the request that API.Do runs with ctx.
func CredentialsFrom(ctx context.Context) Credentials {
	c, _ := ctx.Value(credentialsKey{}).(Credentials)
	return c
}

// WrongAccount is the error of Account.Verify for valid credentials of another account.
func WrongAccount(format string, args ...any) error {
	return Classified(provider.ErrDenied, fmt.Errorf(format, args...))
}

var tokenForm = regexp.MustCompile(`^[!-~]+$`)

// ReadToken reads a bearer token from a file. It ignores surrounding white space.
func ReadToken(path string) (Credentials, error) {
	data, err := filewatch.Read(path, 4<<10)
	if err != nil {
		return Credentials{}, err
	}

	token := strings.TrimSpace(string(textfile.Decode(data)))
	if !tokenForm.MatchString(token) {
		return Credentials{}, fmt.Errorf("%s must contain the API token and nothing else, in UTF-8 or in UTF-16 with a byte order mark", path)
	}
	return Credentials{Token: token}, nil
}

// CheckPath validates the path under key. It does not quote the value, which may be a token that
// was pasted by mistake.
func CheckPath(block provider.Block, key, path string) error {
	if !filepath.IsAbs(path) {
		return block.Errorf(key, "want the absolute path of a file")
	}
	return nil
}
