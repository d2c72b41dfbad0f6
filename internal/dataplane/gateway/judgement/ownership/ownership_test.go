package ownership_test

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const address, uuid = "shop.test:443", "00000000-0000-4000-8000-000000000000"

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// get returns a request over HTTPS. Each field has the form "Name: value".
func get(path string, fields ...string) *message.Request {
	req := &message.Request{
		Method:  http.MethodGet,
		Address: address, Inside: message.TLSTunnel, Path: path,
	}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		req.Fields = append(req.Fields, message.Field{Name: name, Value: value})
	}
	return req
}

func describe(req *message.Request) ownership.Traits {
	return ownership.NewHistory().Describe("team", req, start)
}

func TestTraits_DecideOnSecondTriesAndRefetches(t *testing.T) {
	const cookie = "Cookie: _ga=1"
	for name, c := range map[string]struct {
		req                 *message.Request
		repeated, keepsExit bool
		overlap             ownership.Overlap
		refetch             ownership.Refetch
	}{
		"a page": {req: get("/page/1"), overlap: ownership.Prompt, refetch: ownership.AsSent},
		"a search": {
			req:     get("/search?keyword=a&author=b&monkeys=2"),
			overlap: ownership.Prompt, refetch: ownership.AsSent,
		},
		"a script's request": {
			req: get("/api", "Sec-Fetch-Dest: empty"), overlap: ownership.Never, refetch: ownership.AsSent,
		},
		"an event stream": {
			req: get("/events", "Accept: text/event-stream"), keepsExit: true,
			overlap: ownership.Never, refetch: ownership.AsSent,
		},
		"a session's style sheet": {
			req: get("/a.css", "Sec-Fetch-Dest: style", cookie), keepsExit: true,
			repeated: true, overlap: ownership.Prompt,
		},
		"authorization": {
			req:     get("/page", "Authorization: Basic YQ=="),
			overlap: ownership.CutIfFlaky, refetch: ownership.WithoutLogin,
		},
		"a key in a field": {
			req: get("/page", "x-RapidAPI-KEY: 1"), keepsExit: true,
			overlap: ownership.CutIfFlaky, refetch: ownership.WithoutLogin,
		},
		"a token in the query":  {req: get("/page?n=1&pageToken=2"), overlap: ownership.CutIfFlaky},
		"a session in the path": {req: get("/page;jsessionid=1"), overlap: ownership.CutIfFlaky},
		"a signed link":         {req: get("/file?X-Amz-Signature=1"), overlap: ownership.CutIfFlaky},
		"polling":               {req: get("/latest"), repeated: true, overlap: ownership.CutIfFlaky},
		"polling of the front page": {
			req: get("/"), repeated: true, overlap: ownership.CutIfFlaky, refetch: ownership.AsSent,
		},
		"a session": {
			req: get("/page"), keepsExit: true, overlap: ownership.Cut, refetch: ownership.AsSent,
		},
		"a cookie": {
			req: get("/page", cookie), overlap: ownership.Late, refetch: ownership.WithoutLogin,
		},
		"a cookie and a query": {req: get("/cursor?id=a", cookie), overlap: ownership.Late},
		"a UUID": {
			req: get("/item/" + uuid), overlap: ownership.Late, refetch: ownership.AsLastChoice,
		},
		"a UUID in the query":        {req: get("/item?id=" + uuid), overlap: ownership.Late},
		"a UUID that is asked again": {req: get("/scroll/" + uuid), repeated: true, overlap: ownership.CutIfFlaky},
	} {
		h := ownership.NewHistory()
		if c.repeated {
			h.Got("team", c.req, http.StatusOK, start)
		}

		traits := h.Describe("team", c.req, start)
		if overlap, refetch := traits.Overlap(c.keepsExit), traits.Refetch(); overlap != c.overlap ||
			refetch != c.refetch {
			t.Errorf("%s: got the overlap %d and the refetch %d, want %d and %d",
				name, overlap, refetch, c.overlap, c.refetch)
		}
	}
}

func isRandom(path string) bool {
	traits := describe(get(path))
	return traits.Overlap(false) == ownership.Late
}

func TestWordsAndNumbersAreNotRandom(t *testing.T) {
	for _, path := range []string{
		"/2024/05/17/the-10-best-running-shoes-of-2024", "/wiki/Donaudampfschifffahrtsgesellschaft",
		"/status/1790000000000000000", "/dp/B08N5WRWNW",
		"/products/iphone-15-pro-256gb", "/wiki/%E4%B8%AD%E5%8D%8E%E4%BA%BA%E6%B0%91",
		"/api/ProductCategories", "/" + uuid[:35],
	} {
		if isRandom(path) {
			t.Errorf("%s counts as random", path)
		}
	}
}

func TestNearlyAllTokensAreRandom(t *testing.T) {
	const tokens = 2000
	random := rand.NewChaCha8([32]byte{})
	for name, c := range map[string]struct {
		encode     func([]byte) string
		size       int
		mostMissed int
	}{
		"16 hexadecimal digits":   {hex.EncodeToString, 8, tokens / 20},
		"32 hexadecimal digits":   {hex.EncodeToString, 16, tokens / 500},
		"16 characters of Base64": {base64.RawURLEncoding.EncodeToString, 12, tokens / 10},
		"32 characters of Base64": {base64.RawURLEncoding.EncodeToString, 24, tokens / 500},
	} {
		missed := 0
		for range tokens {
			token := make([]byte, c.size)
			random.Read(token)
			if !isRandom("/download/" + c.encode(token)) {
				missed++
			}
		}

		if missed > c.mostMissed {
			t.Errorf("%s: %d of %d tokens do not count as random", name, missed, tokens)
		}
	}
}

func TestALoginIsNamedByWhatStaysTheSame(t *testing.T) {
	login := func(fields ...string) uint64 { return describe(get("/", fields...)).Login }
	if login("X-Api-Key: a", "X-Signature: 1") != login("X-Api-Key: a", "X-Signature: 2") ||
		login("Cookie: a", "X-Csrf-Token: 1") != login("Cookie: a") {
		t.Error("a signature or a token beside a cookie changes the login")
	}
	if login("X-Api-Key: a") == login("X-Api-Key: b") || login("Accept: */*") != 0 {
		t.Error("two keys have one login, or a request without any has one")
	}
}

func TestCommonNamesOfCredentialsArePersonal(t *testing.T) {
	for name, want := range map[string]bool{
		"Authentication": true, "X-Bearer": true, "X-Pass": true, "X-Pwd": true,
		"X-OTP": true, "X-CSRF": true, "X-XSRF": true,
		"X-Cache-Bypass": false, "X-Passenger-Count": false, "X-Author": false, "X-App-Version": false,
	} {
		if got := ownership.IsPersonal(get("/", name+": 1").Fields[0]); got != want {
			t.Errorf("%s counts as personal: %t, want %t", name, got, want)
		}
	}
}

func TestARefererWithCredentialsIsPersonal(t *testing.T) {
	for referer, want := range map[string]bool{
		"https://shop.test/?q=shoes": false, "https://shop.test/?access_token=1": true,
	} {
		if got := ownership.IsPersonal(message.Field{Name: "Referer", Value: referer}); got != want {
			t.Errorf("%s: got %t, want %t", referer, got, want)
		}
	}
}

func TestAURLIsRepeatedForAsLongAsItsPrincipalKeepsAsking(t *testing.T) {
	h, req := ownership.NewHistory(), get("/cursor?id=a")
	want := func(principal string, seconds int, repeated bool) {
		t.Helper()
		if got := h.Describe(principal, req, start.Add(time.Duration(seconds)*time.Second)).Repeated; got != repeated {
			t.Errorf("after %d seconds, %s repeats the URL: %t, want %t", seconds, principal, got, repeated)
		}
	}

	h.Got("team", req, http.StatusServiceUnavailable, start)
	want("team", 1, false)
	h.Got("team", req, http.StatusOK, start)
	if !h.MayRefetch("team", address, req.Path) {
		t.Error("a page that was fetched once may not be a control")
	}

	want("other", 1, false)
	want("team", 59, true)
	want("team", 118, true)
	want("team", 179, false)
	if h.MayRefetch("team", address, req.Path) || !h.MayRefetch("other", address, req.Path) {
		t.Error("a cursor that has paused may be a control, or counts for another principal")
	}

	h.Sweep(start.Add(2 * time.Hour))
	h.Sweep(start.Add(4 * time.Hour))
	if !h.MayRefetch("team", address, req.Path) {
		t.Error("the URL is never forgotten")
	}
}

func heapBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestAMillionURLsAndFieldNamesTakeBoundedMemoryAndPushOutNoCursor(t *testing.T) {
	tier.Full(t, "it describes a million requests")
	const urls = 1_000_000
	h, cursor, before := ownership.NewHistory(), get("/cursor"), heapBytes()
	for _, principal := range []string{"team", "other"} {
		h.Got(principal, cursor, http.StatusOK, start)
	}
	h.Describe("team", cursor, start)

	for n := range urls {
		req := get(fmt.Sprint("/page/", n), fmt.Sprint("X-", n, ": 1"))
		h.Describe("team", req, start)
		h.Got("team", req, http.StatusOK, start)
	}

	if grown := heapBytes() - before; grown > 4<<20 {
		t.Errorf("the history takes %d bytes", grown)
	}
	if !h.Describe("team", cursor, start).Repeated || !h.Describe("other", cursor, start).Repeated {
		t.Error("a cursor has been forgotten")
	}
}

func FuzzACredentialIsFoundBehindAnyURL(f *testing.F) {
	f.Add("/page?a=b;c", "X-Name")
	f.Add("/"+uuid+"-", "")
	f.Fuzz(func(t *testing.T, path, name string) {
		req := get(path + "&api_key=1")
		req.Fields = []message.Field{{Name: name}}
		if traits := describe(req); traits.Refetch() != ownership.NoRefetch || traits.Overlap(false).Allowed() {
			t.Errorf("%q may be sent twice", req.Path)
		}
	})
}
