package host

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"os"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

// writeKeys generates the SSH keys of the host and of its user, and writes known_hosts and
// authorized_keys for them.
func (h host) writeKeys() error {
	hostKey, err := writeKey(h.privatePath("host_key"))
	if err != nil {
		return err
	}
	userKey, err := writeKey(h.privatePath("user_key"))
	if err != nil {
		return err
	}

	return errors.Join(
		os.WriteFile(h.privatePath("known_hosts"), []byte(knownHost(h.address(), hostKey)), 0o600),
		os.WriteFile(h.privatePath("authorized_keys"), ssh.MarshalAuthorizedKey(userKey), 0o600),
	)
}

// knownHost returns a line for a known_hosts file.
func knownHost(address string, key ssh.PublicKey) string {
	return knownhosts.Line([]string{knownhosts.Normalize(address)}, key) + "\n"
}

// writeKey writes a new private key to file, and returns its public key.
func writeKey(file string) (ssh.PublicKey, error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return nil, err
	}

	if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
		return nil, err
	}
	return ssh.NewPublicKey(public)
}
