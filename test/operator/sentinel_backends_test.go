package operator

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial/sshtest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session/wiretest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// The servers that the operator talks to echo the requests that they get. These constants are the
// modes of the proxies among them.
const (
	serving int32 = iota
	refusing
	failing
)

// echo returns a whole request as one line.
func echo(r *http.Request) string {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err.Error()
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	out := "you said " + r.Method + " " + r.URL.String()
	for name, values := range r.Header {
		out += " " + name + ": " + strings.Join(values, " ")
	}
	// Without the word "metadata", the operator cannot recognize instance metadata by its name.
	return out + " " + strings.ReplaceAll(string(body), "metadata", "it")
}

// recordingSecrets wraps h, and records which secrets arrive in its requests.
func (x *secretsWorld) recordingSecrets(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		x.s.arrived(decoded(echo(r)))
		h(w, r)
	}
}

func (x *secretsWorld) serveAsProxy(w http.ResponseWriter, r *http.Request) {
	said := echo(r)
	switch x.proxyMode.Load() {
	case serving:
		w.WriteHeader(http.StatusNoContent)
	case refusing:
		w.Header().Set("Proxy-Authenticate", "Basic realm="+said)
		http.Error(w, said, http.StatusProxyAuthRequired)
	default:
		w.Header().Set("Location", "http://elsewhere.test/?"+url.QueryEscape(said))
		http.Error(w, said, http.StatusBadGateway)
	}
}

// decoded returns the text with its Basic credentials appended in decoded form.
func decoded(text string) string {
	r := &http.Request{Header: http.Header{}}
	if _, after, ok := strings.Cut(text, "Basic "); ok {
		r.Header.Set("Authorization", "Basic "+strings.Fields(after)[0])
		user, password, _ := r.BasicAuth()
		text += " " + user + " " + password
	}
	return text
}

// computeEngine serves the Compute Engine emulator. A POST for project-q is instead rejected with
// an error that echoes the request.
func (x *secretsWorld) computeEngine(addresses []string) (endpoint string) {
	next := x.withCloud(gcpemulator.Options{Addresses: addresses, Projects: []string{"project-a", "project-b", "project-q"}}).emulator
	return x.server(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "project-b/aggregated/") {
			x.spareLists.RLock()
			defer x.spareLists.RUnlock()
		}
		if r.Method != http.MethodPost || !strings.Contains(r.URL.Path, "project-q") {
			next.ServeHTTP(w, r)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		said := echo(r)
		// The user data is the most sensitive part. It comes first, because long messages are
		// truncated.
		_, value, _ := strings.Cut(said, `"user-data","value":`)
		said = "bad value " + value + " " + said
		_ = json.NewEncoder(w).Encode(map[string]any{"error": map[string]any{"code": 400, "message": said, "errors": []any{map[string]any{"reason": "invalid", "message": said}}}})
	}).URL
}

// accountKey writes the key file of a service account. Its token endpoint issues tokens if gives is
// true, and otherwise rejects every request.
func (x *secretsWorld) accountKey(name string, gives bool) (path string) {
	x.Helper()
	k, err := rsa.GenerateKey(rand.Reader, 2048)
	fatal(x.T, err)
	der, err := x509.MarshalPKCS8PrivateKey(k)
	fatal(x.T, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	x.s.register("the private key of "+name, strings.Split(text, "\n")[3])

	tokens := x.server(func(w http.ResponseWriter, r *http.Request) {
		if !gives {
			http.Error(w, `{"error":"invalid_grant","error_description":"`+echo(r)+`"}`, http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3600}`, x.s.at("the access token of "+name))
	})

	data, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": name + "@project-a.iam.gserviceaccount.com", "private_key_id": x.s.at("the key ID of " + name),
		"token_uri": tokens.URL, "private_key": text,
	})
	fatal(x.T, err)
	return tempFile(x.T, name+".json", string(data))
}

// podCluster starts an API server that rejects every client, and returns the path of its kubeconfig.
func (x *secretsWorld) podCluster() (path string) {
	s := httptest.NewTLSServer(withoutTraceHeaders(x.T, x.recordingSecrets(func(w http.ResponseWriter, r *http.Request) { http.Error(w, echo(r), http.StatusUnauthorized) })))
	x.Cleanup(s.Close)
	return kubeconfigOf(x.T, s, x.s.at("the token of a kubeconfig"))
}

// hypervisors returns the configuration of three hypervisors. One has a libvirt daemon, one rejects the
// SSH key, and one has an invalid key file. The image server rejects each request, and echoes it.
func (x *secretsWorld) hypervisors() (block string) {
	x.Helper()
	dir, err := os.MkdirTemp("", "hv") // the paths of sockets must be short
	fatal(x.T, err)
	x.Cleanup(func() { _ = os.RemoveAll(dir) })
	api, err := libvirttest.NewDaemon().Speak(nil)
	fatal(x.T, err)
	wiretest.New(x.T, api).Listen(x.T, filepath.Join(dir, "a"))

	key, _ := sshtest.NewKeyFile(x.T, sshtest.Ed25519, "")
	x.s.register("an SSH key", strings.Split(string(key), "\n")[2])
	over := func(name, key string) string {
		server := sshtest.Start(x.T, sshtest.Options{Authorized: []ssh.PublicKey{sshtest.NewKey(x.T, sshtest.Ed25519).PublicKey()}})
		known := tempFile(x.T, "known_hosts_of_"+name, knownhosts.Line([]string{server.Address()}, server.HostKey())+"\n")
		return fmt.Sprintf("    - {name: %s, address: %q, user: %s, keyFile: %s, knownHostsFile: %s}\n", name, server.Address(), sshtest.DefaultUser, key, known)
	}

	broken := tempFile(x.T, "broken-key", "-----BEGIN OPENSSH PRIVATE KEY-----\n"+x.s.at("an SSH key that is none")+"\n-----END OPENSSH PRIVATE KEY-----\n")
	images := x.server(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", r.URL.String())
		http.Error(w, echo(r), http.StatusForbidden)
	})
	image := strings.Replace(images.URL, "://", "://"+x.s.at("the user of an image")+":"+x.s.at("the password of an image")+"@", 1) +
		"/" + "disk.raw?signature=" + x.s.at("the signature of an image")

	return "    hosts:\n    - {name: hv-a, socket: " + filepath.Join(dir, "a") + "}\n" + over("hv-b", tempFile(x.T, "ssh-key", string(key))) + over("hv-c", broken) +
		"    images:\n      debian: {url: \"" + image + "\", sha256: \"" + strings.Repeat("0", 64) + "\", format: raw}\n" +
		"    machineTypes:\n      small: {vcpus: 1, memoryMiB: 512, diskGiB: 4, domainType: qemu}\n"
}

func (x *secretsWorld) server(h http.HandlerFunc) *httptest.Server {
	return serve(x.T, x.recordingSecrets(h))
}
