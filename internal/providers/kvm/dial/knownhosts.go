package dial

import (
	"bytes"
	"errors"
	"net"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"
	xknownhosts "golang.org/x/crypto/ssh/knownhosts"
)

const (
	// maxKnownHosts is the maximum size of a known_hosts file, in bytes.
	maxKnownHosts = 4 << 20
	// readAttempts is how many times to try reading a known_hosts file that changes while it is
	// being read.
	readAttempts = 3
)

// nowhere is a placeholder for the remote address. Keys are looked up by host name, but the library
// requires an address that it can parse.
var nowhere = &net.TCPAddr{IP: net.IPv4zero, Port: defaultPort}

// readKnownHosts loads a known_hosts file. It does not block. Its errors have the reason
// KnownHostsUnreadable.
func readKnownHosts(file string) (*knownhosts.HostKeyDB, error) {
	before, err := readFile(file, maxKnownHosts)
	// The library reads the file itself, twice, so a key rotation in between could give it two
	// different versions. Compare the content before and after, and retry if it changed.
	for range readAttempts {
		if err != nil {
			return nil, failed(KnownHostsUnreadable, err,
				"known_hosts file %s cannot be read: %v; check that it is mounted", file, err)
		}

		db, parseErr := knownhosts.NewDB(file)
		var after []byte
		if after, err = readFile(file, maxKnownHosts); err == nil && bytes.Equal(before, after) {
			return checked(file, before, db, parseErr)
		}
		before = after
	}

	return nil, failed(KnownHostsUnreadable, nil,
		"known_hosts file %s changed while it was being read; replace it atomically with a rename", file)
}

// checked returns db unless parsing failed, the file content in data has no entries, or a line with
// an @ marker is invalid.
func checked(file string, data []byte, db *knownhosts.HostKeyDB, err error) (*knownhosts.HostKeyDB, error) {
	if err != nil {
		return nil, failed(KnownHostsUnreadable, err,
			"known_hosts file %s has no valid line; write it with ssh-keyscan", file)
	}

	empty, number := true, 0
	for line := range bytes.Lines(data) {
		number++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}

		empty = false
		if line[0] == '@' && !understood(db, line) {
			return nil, failed(KnownHostsUnreadable, nil,
				"known_hosts file %s, line %d: the line with an @ marker is invalid; fix or remove it",
				file, number)
		}
	}

	if empty {
		return nil, failed(KnownHostsUnreadable, nil,
			"known_hosts file %s is empty; add the host's keys with ssh-keyscan", file)
	}
	return db, nil
}

// understood reports whether a @cert-authority or @revoked line is valid and, for @revoked, whether
// db really rejects the key.
func understood(db *knownhosts.HostKeyDB, line []byte) bool {
	marker, _, key, _, _, err := ssh.ParseKnownHosts(line)
	if err != nil {
		return false
	}

	switch marker {
	case "cert-authority":
		return true // If the library ignored this line, no additional key would be accepted.
	case "revoked":
		// Ask the library, because its own parsing of the line decides whether the key is rejected.
		_, ok := errors.AsType[*xknownhosts.RevokedError](db.HostKeyCallback()(nowhere.String(), nowhere, key))
		return ok
	}
	return false
}
