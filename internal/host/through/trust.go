package through

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
)

// maxTrustBytes is many times the size of a system's roots.
const maxTrustBytes = 8 << 20

// readable is the mode of a file that every user may read.
const readable fs.FileMode = 0o644

// phpSettings make PHP trust the bundle, because its curl extension reads no variable. That prefers
// openssl.cafile to curl.cainfo.
const phpSettings = `curl.cainfo = "${EGRESS_CA_FILE}"
openssl.cafile = "${EGRESS_CA_FILE}"
`

// Trust describes how a command is to trust the CA of inspection, in addition to what it trusts already.
type Trust struct {
	// CA is PEM text.
	CA []byte
	// Roots are files with the public roots. The first that has certificates is used.
	Roots []string
	// Getenv returns the inherited variables.
	Getenv func(string) string
	// Dir is a new directory for the files. Variables opens it to all users, because a command may
	// drop root, and certificates are no secret.
	Dir string
}

// Variables writes the files that the variables name, and returns the variables with a notice for
// each file that it could not use.
func (t Trust) Variables() (variables map[string]string, notices []string, err error) {
	certificates, notices := t.trusted()
	bundle, wgetrc := filepath.Join(t.Dir, "ca.pem"), filepath.Join(t.Dir, "wgetrc")

	// wget with GnuTLS reads no variable for certificates. Replacing its system file leaves the
	// user's .wgetrc in effect. The copy keeps the file's mode, because it can have a password.
	system, wgetrcMode := cmp.Or(t.Getenv("SYSTEM_WGETRC"), systemWgetrc), readable
	if info, err := os.Stat(system); err == nil && info.Mode()&0o004 == 0 {
		wgetrcMode = 0o600
	}

	if err := errors.Join(
		os.Chmod(t.Dir, 0o755), //nolint:gosec // see Dir
		writeFile(bundle, join(append(certificates, certificatesIn(t.CA)...)), readable),
		writeFile(wgetrc, fmt.Appendf(readTrust(system), "\nca_certificate = %s\n", bundle), wgetrcMode),
		writeFile(filepath.Join(t.Dir, "php.ini"), []byte(phpSettings), readable),
	); err != nil {
		return nil, nil, err
	}

	variables = map[string]string{
		"EGRESS_CA_FILE":   bundle,
		"SYSTEM_WGETRC":    wgetrc,
		"PHP_INI_SCAN_DIR": t.phpDirectories(),
	}
	for _, name := range proxyenv.BundleNames() {
		variables[name] = bundle
	}
	return variables, notices, nil
}

// phpDirectories adds Dir to the directories whose .ini files PHP reads. An empty entry stands for
// PHP's own directory.
func (t Trust) phpDirectories() string {
	return t.Getenv("PHP_INI_SCAN_DIR") + string(filepath.ListSeparator) + t.Dir
}

// trusted returns the public roots and the certificates of the inherited variables. Most of the
// variables replace a client's roots, which it still needs for the hosts that the gateway does not
// inspect.
func (t Trust) trusted() (certificates, notices []string) {
	for _, path := range t.Roots {
		if certificates = certificatesIn(readTrust(path)); len(certificates) > 0 {
			break
		}
	}

	if len(certificates) == 0 {
		certificates = builtInRoots()
	}
	for _, name := range proxyenv.BundleNames() {
		path := t.Getenv(name)
		if path == "" {
			continue
		}

		inherited := certificatesIn(readTrust(path))
		if len(inherited) == 0 {
			notices = append(notices,
				fmt.Sprintf("ignoring %s, because %q is not a readable file with PEM certificates", name, path))
		}
		certificates = append(certificates, inherited...)
	}

	if len(certificates) == 0 {
		notices = append(notices,
			"found no public roots, so the command trusts only inspected sites; install ca-certificates or set SSL_CERT_FILE")
	}
	return certificates, notices
}

// readTrust returns the beginning of a file, or nothing if it cannot be read.
func readTrust(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // only read
	text, _ := io.ReadAll(io.LimitReader(f, maxTrustBytes))
	return text
}

// certificatesIn returns each certificate as PEM text. It leaves out everything else, such as a key.
func certificatesIn(text []byte) (certificates []string) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, string(pem.EncodeToMemory(block)))
		}
	}
	return certificates
}

func join(certificates []string) (text []byte) {
	slices.Sort(certificates)
	for _, c := range slices.Compact(certificates) {
		text = append(text, c...)
	}
	return text
}

// writeFile gives a new file its mode, whatever the umask is.
func writeFile(path string, content []byte, mode fs.FileMode) error {
	if err := os.WriteFile(path, content, mode); err != nil {
		return err
	}
	return os.Chmod(path, mode)
}
