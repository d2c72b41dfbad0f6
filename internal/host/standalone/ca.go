package standalone

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

func (d Dir) caCertificate() string { return d.path(keysDir, "inspect-ca.crt") }
func (d Dir) caKey() string         { return d.path(keysDir, "inspect-ca.key") }

// ensureCA generates the CA for inspection unless d has one. Crawlers trust it, so its key and its
// name never change.
func (d Dir) ensureCA(notify func(string)) error {
	existing, err := os.ReadFile(d.caCertificate())
	if err == nil {
		return d.redateCA(existing, notify)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		return err
	}

	// The certificate comes last, so that the next start repeats an interrupted one.
	if err := atomicfile.WriteExclusive(d.caKey(), key); err != nil {
		return err
	}
	return atomicfile.WriteExclusive(d.caCertificate(), certificate)
}

// redateCA repairs a CA that was generated while the clock was wrong.
func (d Dir) redateCA(certificate []byte, notify func(string)) error {
	key, _ := os.ReadFile(d.caKey())
	ca, err := authority.Parse(certificate, key)
	if err != nil {
		return nil //nolint:nilerr // the program that loads the CA reports this, with the names of the files
	}

	redated, err := ca.Redate(time.Now())
	if redated == nil {
		return err
	}
	if err := atomicfile.WriteExclusive(d.caCertificate(), redated); err != nil {
		return err
	}

	notify(fmt.Sprintf("Warning: the CA for inspection was not valid by this host's clock, so %s has been reissued with the same name and key. "+
		"If the clock is right, replace the copies that clients have.", d.caCertificate()))
	return nil
}
