//go:build unix

package through

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
)

// keytool has made the stores in testdata. Each has one certificate, whose common name is the name
// of its file, and plain.p12 has no password. For the others, the command was:
//
//	keytool -importcert -noprompt -file CERTIFICATE -keystore FILE -storetype TYPE -storepass "open sesame"
func TestJavaTrust_KeepsWhatJavaWouldTrust(t *testing.T) {
	const named, password = " -Djavax.net.ssl.trustStore=", ` -Djavax.net.ssl.trustStorePassword="open "'sesame'`
	for name, c := range map[string]struct {
		// files maps paths below the working directory to stores.
		files                  map[string]string
		home, program, options string
		want, notice           string
	}{
		"no Java": {},
		"the java in PATH": {
			files: map[string]string{"default/lib/security/cacerts": "locked.jks"}, want: "locked.jks",
		},
		"JAVA_HOME beside it": {
			files: map[string]string{"default/lib/security/cacerts": "locked.jks", "other/lib/security/cacerts": "plain.p12"},
			home:  "other", want: "locked.jks plain.p12",
		},
		"the command's JDK 8": {
			files:   map[string]string{"other/jre/lib/security/cacerts": "locked.jks"},
			program: "other/bin/java", want: "locked.jks",
		},
		"jssecacerts": {
			files: map[string]string{
				"default/lib/security/cacerts": "locked.jks", "default/lib/security/jssecacerts": "plain.p12",
			},
			want: "plain.p12",
		},
		"the last named store": {
			files:   map[string]string{"default/lib/security/cacerts": "plain.p12", "my store": "locked.p12"},
			options: named + "first" + named + "'my store'" + password, want: "locked.p12",
		},
		"a named store that does not exist": {
			files:   map[string]string{"default/lib/security/cacerts": "plain.p12"},
			options: named + "missing", want: "plain.p12",
		},
		"a password that the store does not need": {
			files: map[string]string{"store": "plain.p12"}, options: named + "store" + password, want: "plain.p12",
		},
		"a wrong password": {
			files:   map[string]string{"store": "locked.p12"},
			options: named + "store" + password + "!", notice: "does not have its password",
		},
		"a store that is no file": {options: named + "NONE", notice: "is not a readable"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put := func(path string, content []byte) {
				path = filepath.Join(dir, path)
				if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o755)); err != nil {
					t.Fatal(err)
				}
			}
			for path, store := range c.files {
				put(path, readTrust(filepath.Join("testdata", store)))
			}
			put("ca.pem", selfsigned.New(x509.Certificate{Subject: pkix.Name{CommonName: "ca"}}).PEM)
			put("default/bin/java", nil)
			put("other/bin/java", nil)
			if err := os.Symlink("default/bin/java", filepath.Join(dir, "java")); err != nil {
				t.Fatal(err)
			}
			t.Chdir(dir)
			t.Setenv("PATH", dir)
			t.Setenv("JAVA_HOME", c.home)
			t.Setenv("JAVA_TOOL_OPTIONS", c.options)

			path, notices, err := JavaTrust{Bundle: "ca.pem", Program: c.program, Getenv: os.Getenv}.Write()
			trusted, decodeErr := pkcs12.DecodeTrustStore(readTrust(path), "")
			if err := cmp.Or(err, decodeErr); err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, certificate := range trusted {
				names = append(names, certificate.Subject.CommonName)
			}
			slices.Sort(names)
			if want := strings.Fields("ca " + c.want); !slices.Equal(names, want) {
				t.Errorf("the store has %q, want %q", names, want)
			}
			said := strings.Join(notices, "\n")
			if (said == "") != (c.notice == "") || !strings.Contains(said, c.notice) || strings.Contains(said, "sesame") {
				t.Errorf("the notices are %q, want %q", notices, c.notice)
			}
		})
	}
}
