package through

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // the checksum of the JKS format
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// JavaTrust describes a trust store that has a PEM bundle in addition to what Java trusts already.
// A JVM reads only one store.
type JavaTrust struct {
	// Bundle is the PEM file. The store is written into its directory.
	Bundle string
	// Program is the command's program, which may be a java that is not in PATH.
	Program string
	// Getenv returns the inherited variables.
	Getenv func(string) string
}

// Write writes the store, which has no password. It returns its path, with a notice for each of
// Java's stores that it could not read.
func (t JavaTrust) Write() (path string, notices []string, err error) {
	var certificates [][]byte
	for block, rest := pem.Decode(readTrust(t.Bundle)); block != nil; block, rest = pem.Decode(rest) {
		// Java rejects the whole store if one certificate is malformed.
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, block.Bytes)
		}
	}

	options := t.Getenv("JAVA_TOOL_OPTIONS")
	for _, file := range t.replacedStores(jvmProperty(options, "javax.net.ssl.trustStore")) {
		own, err := decodeJavaStore(readTrust(file), jvmProperty(options, "javax.net.ssl.trustStorePassword"))
		if err != nil {
			notices = append(notices, fmt.Sprintf(
				"ignoring Java's trust store %q, because %v; to keep its certificates, name them in SSL_CERT_FILE", file, err))
		}
		certificates = append(certificates, own...)
	}

	slices.SortFunc(certificates, bytes.Compare)
	var entries []pkcs12.TrustStoreEntry
	for i, der := range slices.CompactFunc(certificates, bytes.Equal) {
		// Java keeps only one of the certificates that share a name.
		entries = append(entries, pkcs12.TrustStoreEntry{Cert: &x509.Certificate{Raw: der}, FriendlyName: strconv.Itoa(i)})
	}
	store, err := pkcs12.Passwordless.EncodeTrustStoreEntries(entries, "")
	if err != nil {
		return "", nil, err
	}

	path = filepath.Join(filepath.Dir(t.Bundle), "epx-trust.p12")
	return path, notices, writeFile(path, store, readable)
}

// replacedStores returns the stores that Java would read without ours. named is the inherited value
// of javax.net.ssl.trustStore. Java falls back to its own store if that file does not exist.
func (t JavaTrust) replacedStores(named string) (files []string) {
	if named == "NONE" || isRegularFile(named) { // NONE stands for a store that is no file.
		return []string{named}
	}

	for _, home := range t.homes() {
		if file := ownStore(home); file != "" && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

// homes returns the installations of Java that the command is likely to start.
func (t JavaTrust) homes() (homes []string) {
	if home := t.Getenv("JAVA_HOME"); home != "" {
		homes = append(homes, home)
	}

	programs := []string{"java"}
	if strings.TrimSuffix(filepath.Base(t.Program), ".exe") == "java" {
		programs = append(programs, t.Program)
	}
	for _, program := range programs {
		path, err := exec.LookPath(program)
		if err == nil {
			path, err = filepath.EvalSymlinks(path)
		}
		if err == nil {
			homes = append(homes, filepath.Dir(filepath.Dir(path)))
		}
	}
	return homes
}

// ownStore returns the real path of the default trust store of a Java installation, or "".
func ownStore(home string) string {
	for _, dir := range []string{"lib/security", "jre/lib/security"} { // The second is that of JDK 8.
		for _, name := range []string{"jssecacerts", "cacerts"} {
			if file, err := filepath.EvalSymlinks(filepath.Join(home, dir, name)); err == nil && isRegularFile(file) {
				return file
			}
		}
	}
	return ""
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// decodeJavaStore returns the certificates that Java trusts in a JKS or PKCS #12 store, as DER. Its
// errors are clauses for a notice.
func decodeJavaStore(store []byte, password string) (certificates [][]byte, _ error) {
	const jksMagic = "\xfe\xed\xfe\xed"
	if bytes.HasPrefix(store, []byte(jksMagic)) && len(store) > sha1.Size {
		return decodeJKS(store)
	}

	parsed, err := pkcs12.DecodeTrustStore(store, password)
	if err != nil && password != "" && !errors.Is(err, pkcs12.ErrIncorrectPassword) {
		// Java ignores the password for a store that has none.
		parsed, err = pkcs12.DecodeTrustStore(store, "")
	}
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, errors.New("JAVA_TOOL_OPTIONS does not have its password")
	case err != nil:
		return nil, errors.New("it is not a readable JKS file, or a PKCS #12 file with only certificates")
	}

	for _, c := range parsed {
		certificates = append(certificates, c.Raw)
	}
	return certificates, nil
}

func decodeJKS(store []byte) (certificates [][]byte, _ error) {
	// The password only enters the checksum at the end, which Java skips if it has no password. The
	// library always compares it, and so gets the checksum for the empty password.
	content := store[:len(store)-sha1.Size]
	checksum := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), content)) //nolint:gosec // see the import
	entries := keystore.New(keystore.WithCaseExactAliases())
	if entries.Load(bytes.NewReader(slices.Concat(content, checksum[:])), nil) != nil {
		return nil, errors.New("it is damaged")
	}

	for _, alias := range entries.Aliases() {
		if entry, err := entries.GetTrustedCertificateEntry(alias); err == nil {
			certificates = append(certificates, entry.Certificate.Content)
		} else if chain, _ := entries.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			certificates = append(certificates, chain[0].Content) // Java trusts a key's own certificate.
		}
	}
	return certificates, nil
}
