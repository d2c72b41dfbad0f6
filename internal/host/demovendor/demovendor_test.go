package demovendor

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func showAddress(w http.ResponseWriter, r *http.Request) {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	fmt.Fprint(w, host)
}

func start(t *testing.T, o Options) *Vendor {
	t.Helper()
	v, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	return v
}

func get(t *testing.T, proxy *url.URL, roots *x509.CertPool, page string) (*http.Response, string) {
	t.Helper()
	transport := &http.Transport{
		Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
	}
	response, err := (&http.Client{Transport: transport}).Get(page)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response, string(body)
}

func TestAnIDKeepsItsExitOverEveryProtocol(t *testing.T) {
	plain, secure := httptest.NewServer(http.HandlerFunc(showAddress)), httptest.NewTLSServer(http.HandlerFunc(showAddress))
	defer plain.Close()
	defer secure.Close()

	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificate())
	for scheme, o := range map[string]Options{
		"http": {}, "socks5": {}, "https": {Certificate: &secure.TLS.Certificates[0]},
	} {
		t.Run(scheme, func(t *testing.T) {
			v := start(t, o)
			names := []string{
				"customer-demo-sessid-1", "customer-demo-cc-DE-sessid-1-sesstime-30",
				"customer-demo-sessid-2", "customer-demo", "customer-demo",
			}

			var got []string
			for i, name := range names {
				proxy := &url.URL{Scheme: scheme, Host: v.Address.String(), User: url.UserPassword(name, Password)}
				_, exit := get(t, proxy, roots, []string{plain.URL, secure.URL}[i%2])
				got = append(got, exit)
			}

			if want := []string{
				"127.128.0.1", "127.128.0.1", "127.128.0.2", "127.128.0.3", "127.128.0.4",
			}; !slices.Equal(got, want) {
				t.Errorf("the site saw %v, want %v", got, want)
			}
			if !slices.Equal(v.Usernames(), names) || v.Connections() != len(names) {
				t.Errorf("the vendor saw %d connections of %v, want one for each of %v",
					v.Connections(), v.Usernames(), names)
			}
		})
	}
}

func TestBytesAreThoseOnTheSocket(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(showAddress))
	defer site.Close()

	v := start(t, Options{})
	c, err := net.Dial("tcp", v.Address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	login := base64.StdEncoding.EncodeToString([]byte("customer-demo:" + Password))
	sent, _ := fmt.Fprintf(c,
		"GET %s/ HTTP/1.1\r\nHost: site\r\nProxy-Authorization: Basic %s\r\nConnection: close\r\n\r\n",
		site.URL, login)
	received, _ := io.ReadAll(c)
	if want := int64(sent + len(received)); v.Bytes() != want || !strings.HasSuffix(string(received), "127.128.0.1") {
		t.Errorf("the vendor counted %d bytes, want %d for the response %q", v.Bytes(), want, received)
	}
}

func TestRejections(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(showAddress))
	defer site.Close()

	v := start(t, Options{})
	const good = "customer-demo-sessid-1"
	for name, c := range map[string]struct {
		faults             Faults
		username, password string
		status             int
		description        string
	}{
		"wrong password": {Faults{Exhausted: true}, good, "other", 407, ""},
		"other account":  {Faults{}, "customer-other-sessid-1", Password, 407, ""},
		"two IDs":        {Faults{}, good + "-sessid-2", Password, 407, ""},
		"exhausted":      {Faults{Exhausted: true}, good, Password, 407, "traffic limit"},
		"no exit": {
			Faults{NoExit: func(id string) bool { return id == "1" }},
			good,
			Password,
			502,
			"No exit",
		},
		"restricted": {Faults{Restricted: "127.0.0.1"}, good, Password, 403, "restricted target"},
		"faults for others": {
			Faults{Restricted: "localhost", NoExit: func(id string) bool { return id == "2" }},
			good,
			Password,
			200,
			"",
		},
	} {
		v.SetFaults(c.faults)
		response, _ := get(t,
			&url.URL{Scheme: "http", Host: v.Address.String(), User: url.UserPassword(c.username, c.password)},
			nil, site.URL)
		description := response.Header.Get("X-Error-Description")
		if response.StatusCode != c.status || !strings.Contains(description, c.description) ||
			(description == "") != (c.description == "") {
			t.Errorf("%s: got %d with %q, want %d with %q",
				name, response.StatusCode, description, c.status, c.description)
		}
	}
}

func TestOnlyLoopbackIsADestination(t *testing.T) {
	for host, want := range map[string]bool{
		"127.0.81.200": true, "localhost": true, "192.0.2.1": false, "shop.example": false,
	} {
		if isLoopback(host) != want {
			t.Errorf("isLoopback(%q) is not %t", host, want)
		}
	}
}

func TestOnlyUnusedIDsAreForgotten(t *testing.T) {
	var e exits
	used, unused := e.of("used"), e.of("unused")
	for i := range 3 * idsPerGeneration {
		e.of(strconv.Itoa(i))
		if i%1000 == 0 && e.of("used") != used {
			t.Fatalf("an ID in use lost its exit after %d others", i)
		}
	}

	if e.of("unused") == unused {
		t.Error("an unused ID is still kept")
	}
}
