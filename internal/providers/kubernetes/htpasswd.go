package kubernetes

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// maxPassword is the maximum password length in bytes. bcrypt ignores anything beyond it.
	maxPassword = 72
	// maxUser limits the user name, in bytes, so that a line stays well below the 8 KiB that
	// basic_ncsa_auth reads, even after Squid has escaped it.
	maxUser = 1024
	// hashCost is the bcrypt cost of the password file.
	hashCost = bcrypt.DefaultCost
)

// htpasswd returns the line for the password file of basic_ncsa_auth. That helper accepts the
// crypt(3) hashes, which on Debian and Ubuntu are those of libxcrypt. Of these, bcrypt is the
// slowest to brute-force that a maintained Go library can produce.
func htpasswd(c provider.Credentials, cost int) ([]byte, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(c.Password), cost)
	if err != nil {
		return nil, errors.New("spec.auth: the password cannot be hashed")
	}
	// The Go library writes the prefix $2a$, for which crypt(3) applies countermeasures against an
	// old bug with non-ASCII characters in other implementations. $2b$ selects the unmodified
	// algorithm, which is what the library computes.
	return []byte(c.Username + ":$2b$" + strings.TrimPrefix(string(hash), "$2a$") + "\n"), nil
}

// passwordFiles returns the data of a Pod's Secret. The previous credentials need a file of their own,
// because basic_ncsa_auth keeps one password for each user. They are left out if no Pod can have had them.
func passwordFiles(c provider.Credentials, cost int) (files map[string][]byte, err error) {
	files = map[string][]byte{}
	if files[authFile], err = htpasswd(c, cost); err == nil && c.Previous != nil && checkCredentials(*c.Previous) == nil {
		files[authFile+previousSuffix], err = htpasswd(*c.Previous, cost)
	}
	return files, err
}

// checkCredentials rejects credentials that basic_ncsa_auth would not accept, because a running proxy
// would silently keep the old credentials. The errors contain neither the user name nor the password.
func checkCredentials(c provider.Credentials) error {
	if err := c.Check(); err != nil {
		return err
	}

	switch {
	case c.Username[0] == '#' || c.Username[0] == ' ':
		return errors.New("spec.auth: the user name begins with '#' or a space, which Squid reads as a comment")
	case len(c.Username) > maxUser:
		return fmt.Errorf("spec.auth: the user name has %d bytes, at most %d are allowed", len(c.Username), maxUser)
	case len(c.Password) > maxPassword:
		return fmt.Errorf("spec.auth: the password has %d bytes, at most %d are allowed", len(c.Password), maxPassword)
	}
	return nil
}
