package publictls_test

import (
	"crypto/tls"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/publictls"
)

func selfSigned(t *testing.T, host string, at time.Time) (certFile, keyFile string) {
	t.Helper()
	key, err := publictls.NewKey()
	if err != nil {
		t.Fatal(err)
	}

	certificate, err := publictls.SelfSign(host, key, at)
	certFile, keyFile = filepath.Join(t.TempDir(), "host.crt"), filepath.Join(t.TempDir(), "host.key")
	if err := errors.Join(err, os.WriteFile(certFile, certificate, 0o600),
		os.WriteFile(keyFile, key, 0o600)); err != nil {
		t.Fatal(err)
	}
	return certFile, keyFile
}

func TestCheck_NamesTheFileAndWhatIsWrongWithIt(t *testing.T) {
	now := time.Now()
	certFile, keyFile := selfSigned(t, "crawl.example", now)
	_, otherKey := selfSigned(t, "crawl.example", now)
	for want, c := range map[string]struct {
		host, key string
		at        time.Time
	}{
		"expired at":         {"crawl.example", keyFile, now.AddDate(11, 0, 0)},
		"not valid before":   {"crawl.example", keyFile, time.Unix(0, 0)},
		"not other.example":  {"other.example", keyFile, now},
		"does not match":     {"crawl.example", otherKey, now},
		"rather than a key":  {"crawl.example", certFile, now},
		"no such file or di": {"crawl.example", keyFile + "x", now},
	} {
		if _, err := publictls.Check(c.host, certFile, c.key, c.at); err == nil ||
			!strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), certFile) {
			t.Errorf("got %v, want %q and the file's name", err, want)
		}
	}
}

func TestSelfSign_StaysValidWhenTheClockIsCorrected(t *testing.T) {
	for _, wrong := range []time.Time{time.Now().AddDate(1, 0, 0), time.Unix(0, 0)} {
		certFile, keyFile := selfSigned(t, "crawl.example", wrong)
		for _, now := range []time.Time{wrong, time.Now()} {
			if _, err := publictls.Check("crawl.example", certFile, keyFile, now); err != nil {
				t.Errorf("made at %s and used at %s: %v", wrong, now, err)
			}
		}
	}
}

func TestClientConfig_TrustsExactlyThePinnedKey(t *testing.T) {
	now := time.Now()
	certFile, keyFile := selfSigned(t, "127.0.0.1", now)
	otherCert, otherKey := selfSigned(t, "127.0.0.1", now)
	pin, _ := publictls.Check("127.0.0.1", certFile, keyFile, now)
	otherPin, _ := publictls.Check("127.0.0.1", otherCert, otherKey, now)
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}

	server := httptest.NewUnstartedServer(nil)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	defer server.Close()

	for given, trusted := range map[string]bool{
		pin: true, otherPin: false, "": false, pin[:20]: false, strings.TrimPrefix(pin, "sha256//"): false,
	} {
		config, err := publictls.ClientConfig(given)
		if err == nil {
			var conn *tls.Conn
			if conn, err = tls.Dial("tcp", server.Listener.Addr().String(), config); err == nil {
				conn.Close()
			}
		}

		if (err == nil) != trusted {
			t.Errorf("with the pin %q: %v", given, err)
		}
	}
}
