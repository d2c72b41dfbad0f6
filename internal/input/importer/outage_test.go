package importer

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// vendorAPI responds without a socket, so that a test can run in simulated time.
type vendorAPI http.HandlerFunc

func (v vendorAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	v(w, r)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func serveVendor(t *testing.T, v vendorAPI) {
	t.Setenv(EnvAuthorization, "") // This also keeps the test from running in parallel.
	before := http.DefaultTransport
	http.DefaultTransport = v
	t.Cleanup(func() { http.DefaultTransport = before })
}

type listInMemory struct{ data []byte }

func (m *listInMemory) SaveLastList(data []byte) error {
	m.data = data
	return nil
}

func (m *listInMemory) LastList() ([]byte, error) {
	if m.data == nil {
		return nil, fs.ErrNotExist
	}
	return m.data, nil
}

func openURL(t *testing.T, store LastList, path string) (*List, error) {
	var flags Flags
	set := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	flags.Register(set, true)
	flags.KeepLastList(store)
	if err := set.Parse([]string{"--skip-invalid", "--proxies=https://vendor.test" + path}); err != nil {
		t.Fatal(err)
	}
	return flags.Open(t.Context(), nil, io.Discard, "default")
}

func hostsOf(l *List) (hosts string) {
	for _, p := range l.destination.(*memory).proxies {
		hosts += p.Spec.Endpoint.Host
	}
	return hosts
}

func TestDownload_WaitsOutALimitBetweenTwoPages(t *testing.T) {
	for _, c := range []struct {
		retryAfter   string
		lasts, waits time.Duration
	}{
		{"40", 40 * time.Second, 40 * time.Second},
		{"", time.Minute, 63 * time.Second},
		{"0", time.Hour, 63 * time.Second},
		{"3600", time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			serveVendor(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/1":
					io.WriteString(w, `{"count":2,"next":"/2","results":["a.test:1"]}`)
				case time.Since(began) < c.lasts:
					w.Header().Set("Retry-After", c.retryAfter)
					w.WriteHeader(http.StatusTooManyRequests)
				default:
					io.WriteString(w, `["b.test:1"]`)
				}
			})

			if _, err := openURL(t, nil, "/1"); time.Since(began) != c.waits || (err == nil) != (c.waits >= c.lasts) {
				t.Errorf("%+v: got %v after %s", c, err, time.Since(began))
			}
		})
	}
}

func TestOpen_FallsBackOnlyToTheSameListAndUnlessAccessIsDenied(t *testing.T) {
	var status int
	var body string
	serveVendor(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	})

	store := &listInMemory{}
	for _, step := range []struct {
		status                          int
		body, path, authorization, want string
	}{
		{status: 503, want: "503"},
		{status: 200, body: "a.test:1", want: "a.test"},
		{status: 503, want: "a.test"},
		{status: 200, body: "<html>", want: "a.test"},
		{status: 401, want: "401"},
		{status: 403, want: "403"},
		{status: 503, path: "?other", want: "503"},
		{status: 503, authorization: "Token other", want: "503"},
		{status: 429, want: "a.test"},
	} {
		status, body = step.status, step.body
		t.Setenv(EnvAuthorization, step.authorization)
		l, err := openURL(t, store, "/zzz"+step.path)
		got := fmt.Sprint(err)
		if err == nil {
			got = hostsOf(l)
		}
		if !strings.Contains(got, step.want) {
			t.Fatalf("%+v: got %s", step, got)
		}
	}

	for data, want := range map[string]string{
		`{"version":2,"pages":1}`: "newer epx", `{"version":1,"pages":["zzz`: "damaged",
	} {
		_, err := openURL(t, &listInMemory{[]byte(data)}, "/zzz")
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "zzz") {
			t.Errorf("%s: got %v, want %s", data, err, want)
		}
	}
}

func TestOpen_ReadsALastGoodListInEveryEncodingThatWasSaved(t *testing.T) {
	for name, saved := range map[string]encoding.Encoding{
		"UTF-8 with a mark":    unicode.UTF8BOM,
		"Windows-1252":         charmap.Windows1252,
		"UTF-16LE":             unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		"UTF-16BE":             unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		"UTF-16LE with a mark": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE with a mark": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		"UTF-32LE with a mark": utf32.UTF32(utf32.LittleEndian, utf32.UseBOM),
		"UTF-32BE with a mark": utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
	} {
		t.Run(name, func(t *testing.T) {
			serveVendor(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) })
			page, err := saved.NewEncoder().Bytes([]byte("host;port;city\na.test;1;Köln\n"))
			if err != nil {
				t.Fatal(err)
			}
			origin := (&options{url: "https://vendor.test/"}).origin()
			data, err := json.Marshal(storedList{Version: 1, Origin: origin, Pages: [][]byte{page}})
			if err != nil {
				t.Fatal(err)
			}

			l, err := openURL(t, &listInMemory{data}, "/")
			if err != nil {
				t.Fatal(err)
			}
			var cities []string
			for _, p := range l.destination.(*memory).proxies {
				cities = append(cities, string(p.Spec.Attributes["city"]))
			}
			if !slices.Equal(cities, []string{"koln"}) {
				t.Errorf("the cities are %q, want koln", cities)
			}
		})
	}
}

func TestRefresh_ReplacesTheLastGoodListAndWarnsOnceOfASkippedLine(t *testing.T) {
	body, store := "a.test:1", &listInMemory{}
	serveVendor(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
	start := func() *List {
		l, err := openURL(t, store, "/")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	start()

	body = ""
	l := start()
	body = "b.test:1\nsocks4://c.test:1"
	warnings := ""
	for range 2 {
		_, err := l.refresh(t.Context(), nil, func(text string) { warnings += text })
		if err != nil || hostsOf(l) != "b.test" || strings.Count(warnings, "line 2") != 1 {
			t.Fatalf("got %s, the error %v and the warnings %q", hostsOf(l), err, warnings)
		}
	}

	body = ""
	if got := hostsOf(start()); got != "b.test" {
		t.Errorf("the next start has %s", got)
	}
}

func TestRestore_KeepsSkipInvalid(t *testing.T) {
	o := options{source: "acme", url: "https://vendor.test/", refresh: time.Hour}
	o.list.SkipInvalid = true
	data, _ := o.encode("default")
	if l, err := Restore(data, nil, time.Now()); err != nil || !l.o.list.SkipInvalid {
		t.Errorf("the flag is lost: %v", err)
	}
}
