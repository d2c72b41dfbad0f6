package sitecert

import (
	"encoding/pem"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

func FuzzParseCertificates(f *testing.F) {
	text, _, err := authority.Generate(time.Now())
	if err != nil {
		f.Fatal(err)
	}

	block, _ := pem.Decode(text)
	f.Add(text)
	f.Add(block.Bytes)
	f.Fuzz(func(t *testing.T, file []byte) {
		certificates := parseCertificates(file)
		if copied := copies(certificates); len(certificates) > maxPerFile || len(copied) != len(certificates) {
			t.Errorf("got %d certificates, of which %d can be parsed again", len(certificates), len(copied))
		}
	})
}
