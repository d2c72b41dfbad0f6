package dial

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"
	xknownhosts "golang.org/x/crypto/ssh/knownhosts"
)

// record holds the known_hosts entries for one host.
type record struct {
	at   endpoint
	file string
	// name is the host:port under which the host is looked up in the known_hosts file.
	name   string
	db     *knownhosts.HostKeyDB
	wanted []knownhosts.PublicKey
}

// recordOf looks up a host's keys, first by the name as written and then in lower case. ssh-keyscan
// writes names as they were given, and OpenSSH writes them in lower case.
func recordOf(db *knownhosts.HostKeyDB, file string, at endpoint) *record {
	r := &record{at: at, file: file, db: db}
	for _, host := range []string{at.host, strings.ToLower(at.host)} {
		r.name = endpoint{host, at.port}.String()
		if r.wanted = db.HostKeys(r.name); len(r.wanted) > 0 {
			break
		}
	}
	return r
}

// algorithms returns the host key algorithms to negotiate, which are those of the host's keys in
// known_hosts. A host with several keys would otherwise present the key that the SSH library
// prefers, which may not be listed. For an unknown host it returns nil, so that the handshake
// yields a key that the error message can name.
func (r *record) algorithms() []string {
	var algorithms []string
	add := func(names ...string) {
		for _, name := range names {
			if !slices.Contains(algorithms, name) {
				algorithms = append(algorithms, name)
			}
		}
	}

	for _, key := range r.wanted {
		switch {
		case key.Cert:
			// A certificate authority can sign keys of any type, not only keys of its own type.
			for _, name := range ssh.SupportedAlgorithms().HostKeys {
				if strings.Contains(name, "-cert-") {
					add(name)
				}
			}
		case key.Type() == ssh.KeyAlgoRSA:
			add(ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		default:
			add(key.Type())
		}
	}
	return algorithms
}

// kinds lists the types of the host's keys in known_hosts, for an error message.
func (r *record) kinds() string {
	var kinds []string
	for _, key := range r.wanted {
		kind := key.Type()
		if key.Cert {
			kind = "certificate"
		}
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return strings.Join(kinds, ", ")
}

// check verifies the key that the host presented against known_hosts, and returns nil if the key is
// accepted.
func (r *record) check(key ssh.PublicKey) *Error {
	if r.revoked(key) {
		return failed(HostKeyRevoked, nil,
			"host %s presented the key %s, which is revoked in %s; give the host a new key",
			r.at, shown(key), r.file)
	}

	err := r.ask(key)
	if err == nil {
		return nil
	}

	cert, ok := key.(*ssh.Certificate)
	switch {
	case len(r.wanted) == 0:
		return failed(HostKeyUnknown, err,
			"host %s presented the key %s, but %s has no key for this host; verify the fingerprint on the host, then add it",
			r.at, shown(key), r.file)
	case ok && r.authority(cert.SignatureKey):
		return failed(HostKeyMismatch, err,
			"host %s presented a certificate from the authority in %s that is not valid for this name or at this time; renew it",
			r.at, r.file)
	}

	return failed(HostKeyMismatch, err,
		"host %s presented the key %s, which differs from the one in %s: either this is a different host or its key changed; verify the key on the host",
		r.at, shown(key), r.file)
}

// revoked reports whether known_hosts revokes the key. For a certificate it checks both the
// certified key and the signing key. The library also rejects such a certificate, but its error
// does not identify revocation as the cause.
func (r *record) revoked(key ssh.PublicKey) bool {
	keys := []ssh.PublicKey{key}
	if cert, ok := key.(*ssh.Certificate); ok {
		keys = []ssh.PublicKey{cert.Key, cert.SignatureKey}
	}

	for _, key := range keys {
		if _, ok := errors.AsType[*xknownhosts.RevokedError](r.ask(key)); ok {
			return true
		}
	}
	return false
}

func (r *record) authority(key ssh.PublicKey) bool {
	for _, wanted := range r.wanted {
		if wanted.Cert && bytes.Equal(wanted.Marshal(), key.Marshal()) {
			return true
		}
	}
	return false
}

func (r *record) ask(key ssh.PublicKey) error {
	return r.db.HostKeyCallback()(r.name, nowhere, key)
}

// callback adapts check to ssh.HostKeyCallback. It ignores the remote IP address: whichever address
// a name resolves to, the host must present the key that is listed for that name.
func (r *record) callback(_ string, _ net.Addr, key ssh.PublicKey) error {
	if err := r.check(key); err != nil {
		return err
	}
	return nil
}

// shown returns a key's type and fingerprint, as ssh-keygen -l does. For a certificate it describes
// the certified key.
func shown(key ssh.PublicKey) string {
	if cert, ok := key.(*ssh.Certificate); ok {
		key = cert.Key
	}
	return key.Type() + " " + ssh.FingerprintSHA256(key)
}
