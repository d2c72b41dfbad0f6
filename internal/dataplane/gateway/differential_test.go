package gateway_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// TestDifferential has curl make the same exchanges through a tunnel and with inspection.
// DIFFERENTIAL_SEEDS sets how many mixes it tries.
func TestDifferential(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	installed.Need(t, "curl")

	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("DIFFERENTIAL_SEEDS"), "1"), 10, 16)
	if err != nil {
		t.Fatal("DIFFERENTIAL_SEEDS: ", err)
	}

	for seed := range seeds {
		t.Run(fmt.Sprint("HTTP/1.1, seed ", seed), func(t *testing.T) { compareOverHTTP1(t, seed) })
		t.Run(fmt.Sprint("HTTP/2, seed ", seed), func(t *testing.T) { compareOverHTTP2(t, seed) })
		t.Run(fmt.Sprint("translated, seed ", seed), func(t *testing.T) { compareTranslated(t, seed) })
	}
}

func compareOverHTTP1(t *testing.T, seed uint64) {
	site := &mixSite{
		options: []string{"--http1.1"}, mix: newMix(seed, 80, oddMethods, oddRequests, oddHeads, oddFramings),
	}
	g := newRawWeb(t, site.respond).startInspector()
	site.compare(t, site.fetch(g, ""), site.fetch(g, ",inspect"))
}

func (s *mixSite) compare(t *testing.T, tunneled, inspected []observed) {
	compared := 0
	for i, x := range s.mix {
		want, got := tunneled[i], inspected[i]
		if want.exitCode != "0" { // versions of curl differ in what they accept, and inspection may deliver more
			t.Logf("curl fails with %s through a tunnel for %q", want.exitCode, x.traits)
			continue
		}

		compared++
		if got.exitCode != "0" || !got.inspected || want.inspected {
			t.Errorf("%q: curl ends with %s, and the response is inspected: %t", x.traits, got.exitCode, got.inspected)
		}
		wantSameLines(t, fmt.Sprintf("%q at the client", x.traits), got.response, want.response)
		wantSameLines(t, fmt.Sprintf("%q at the site", x.traits), got.requests, want.requests)
	}

	if compared < len(s.mix)*2/3 {
		t.Errorf("only %d of %d exchanges work through a tunnel", compared, len(s.mix))
	}
}

func wantSameLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	got, want = append(got, "the end"), append(want, "the end")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("%s: line %d is %.100q, but %.100q through a tunnel", what, i, got[i], want[i])
			return
		}
	}
}

// oddExchange is a request of curl and the site's response.
type oddExchange struct {
	traits []string

	method, target, upload string
	requestFields          []string

	// interim precedes the response, whose fields are joined by lineBreak.
	interim, statusLine, lineBreak string
	fields                         []string
	content, framedContent         string
	end                            ending
	// falseLength says that Content-Length does not describe the body, so that a proxy must remove it.
	falseLength bool
	// segment is how many bytes the site writes at a time.
	segment int
}

// ending is what the site does with its connection after a response.
type ending int

const (
	staysOpen ending = iota
	closes
	closesWithoutAlert
)

type trait struct {
	name  string
	apply func(*oddExchange)
}

func requestFields(fields ...string) func(*oddExchange) {
	return func(x *oddExchange) { x.requestFields = append(x.requestFields, fields...) }
}

func responseFields(fields ...string) func(*oddExchange) {
	return func(x *oddExchange) { x.fields = append(x.fields, fields...) }
}

func numberedFields(n int) (fields []string) {
	for i := range n {
		fields = append(fields, fmt.Sprintf("x-%d: %d", i, i))
	}
	return fields
}

func sending(method string, size int, fields ...string) func(*oddExchange) {
	return func(x *oddExchange) {
		x.method = method
		x.upload = strings.Repeat("0\r\n\r\nGET /", size/10)
		x.requestFields = append(x.requestFields, fields...)
	}
}

var oddMethods = []trait{
	{"GET", sending("GET", 0)},
	{"HEAD", sending("HEAD", 0)},
	{"TRACE", sending("TRACE", 0)},
	{"OPTIONS for the last hop", sending("OPTIONS", 0, "Max-Forwards: 0")},
	{"a method in lower case", sending("patch", 10)},
	{"PROPFIND", sending("PROPFIND", 100)},
	{"GET with a body", sending("GET", 100)},
	{"POST without a length", sending("POST", 0)},
	{"a large POST", sending("POST", 200_000)},
	{"a large QUERY", sending("QUERY", 200_000)},
	{"a chunked PUT", sending("PUT", 70_000, "Transfer-Encoding: chunked")},
	{"100-continue", sending("POST", 2000, "Expect: 100-continue")},
}

var oddRequests = []trait{
	{"a long URL", func(x *oddExchange) { x.target = "/?q=" + strings.Repeat("a", 60_000) }},
	{"an unescaped target", func(x *oddExchange) { x.target = `//a/../50%-off|{"é"}[]^\?%zz=<b>#c` }},
	{"a cookie of 40 kB", requestFields("Cookie: a=" + strings.Repeat("b", 40_000))},
	{"many request fields", requestFields(numberedFields(900)...)},
	{"a Host in another spelling", requestFields("hOST: EXAMPLE.com.:443")},
	{"odd request fields", requestFields("x_a.b:1", "X-Empty;", "X-Name: \xe4\t\xff ", "Cookie: a=1", "cookie: b=2")},
	{
		"an upgrade that the site ignores",
		requestFields("Connection: keep-alive", "Upgrade-Insecure-Requests: 1", "Upgrade: TLS/1.2"),
	},
}

func statusLine(line string) func(*oddExchange) { return func(x *oddExchange) { x.statusLine = line } }

var oddHeads = []trait{
	{"bare line feeds", func(x *oddExchange) { x.lineBreak = "\n" }},
	{"no reason", statusLine("HTTP/1.1 200")},
	{"a reason in Latin-1", statusLine("HTTP/1.1 404 Non trouv\xe9")},
	{"an unknown status", statusLine("HTTP/1.1 299  Fine")},
	{"a status of IIS", statusLine("HTTP/1.1 404.3 Not Found")},
	{"HTTP/1.0", func(x *oddExchange) {
		x.statusLine = "HTTP/1.0 200 OK"
		x.end = closes
	}},
	{"interim responses", func(x *oddExchange) {
		x.interim = "HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n"
	}},
	{"a folded field", responseFields("Content-Security-Policy: a;", "\t b")},
	{"a space before a colon", responseFields("X-Padded : 1")},
	{"an invalid name", responseFields("Cache Control: none", "P3P: a")},
	{"a line without a colon", responseFields("Warning in line 3")},
	{"a bare carriage return", responseFields("X-Version: 1\r", "X-Text: a\rb")},
	{"odd values", responseFields("X-Empty:", "Location: /\xe4\xf6 \x01é", "Set-Cookie: a=1", "set-cookie: a=1")},
	{"a large field", responseFields("Set-Cookie: a=" + strings.Repeat("b", 90_000))},
	{"many fields", responseFields(numberedFields(1500)...)},
	{"an event stream", responseFields("Content-Type: text/event-stream")},
	{"content that is not what it says", responseFields("Content-Encoding: gzip")},
}

// framedBy has the fields frame the content. # stands for its length.
func framedBy(end ending, fields ...string) func(*oddExchange) {
	return func(x *oddExchange) {
		x.end = max(x.end, end)
		x.framedContent = x.content
		for _, f := range fields {
			x.fields = append(x.fields, strings.ReplaceAll(f, "#", strconv.Itoa(len(x.content))))
		}
	}
}

func inChunks(sizeLine, trailer string, fields ...string) func(*oddExchange) {
	return func(x *oddExchange) {
		x.fields = append(x.fields, fields...)
		x.falseLength = true
		for chunk := range slices.Chunk([]byte(x.content), 5000) {
			x.framedContent += fmt.Sprintf(sizeLine+"%s\r\n", len(chunk), chunk)
		}
		x.framedContent += "0\r\n" + trailer + "\r\n"
	}
}

func withoutBody(status string, fields ...string) func(*oddExchange) {
	return func(x *oddExchange) {
		x.statusLine = x.statusLine[:len("HTTP/1.1 ")] + status
		x.fields = append(x.fields, fields...)
	}
}

const chunkedField = "Transfer-Encoding: chunked"

var oddFramings = []trait{
	{"a length", framedBy(staysOpen, "content-length:  00#")},
	{"equal lengths", framedBy(staysOpen, "Content-Length: #", "Content-Length: #")},
	{"a length and the coding identity", framedBy(closes, "Transfer-Encoding: identity", "Content-Length: #")},
	{"a length, then no alert", framedBy(closesWithoutAlert, "Content-Length: #", "Connection: close")},
	{"until close", framedBy(closes)},
	{"until close without an alert", framedBy(closesWithoutAlert, "Connection: close")},
	{"chunks", inChunks("%x\r\n", "", chunkedField)},
	{"chunk extensions", inChunks("%08X ;a=\"b\"\r\n", "", "transfer-encoding: Chunked")},
	{"chunks with bare line feeds", inChunks("%x\n", "", chunkedField)},
	{"trailers", inChunks("%x\r\n", "Server-Timing: a\r\nX-Sum: 1\r\n", chunkedField, "Trailer: X-Sum")},
	{"a length, then chunks", inChunks("%x\r\n", "", "Content-Length: 7", chunkedField)},
	{"chunks, then a length", inChunks("%x\r\n", "", chunkedField, "Content-Length: 900000")},
	{"chunked twice", inChunks("%x\r\n", "", chunkedField, chunkedField)},
	{"204 with a length", withoutBody("204 No Content", "Content-Length: 0")},
	{"304 with a length", withoutBody("304 Not Modified", "Content-Length: 500")},
	{"304 with chunks", withoutBody("304 Not Modified", chunkedField)},
}

// newMix combines one trait of each kind at random, and uses all traits in turn.
func newMix(seed uint64, exchanges int, kinds ...[]trait) []*oddExchange {
	random := rand.New(rand.NewPCG(seed, 0))
	mix := make([]*oddExchange, exchanges)
	for i := range mix {
		size := []int{0, 1, 700, 70_000, 200_000}[random.IntN(5)]
		mix[i] = &oddExchange{
			target: "/", statusLine: "HTTP/1.1 200 OK", lineBreak: "\r\n",
			requestFields: []string{fmt.Sprint("X-Case: ", i)},
			content:       strings.Repeat("HTTP/1.1 200 OK\r\n\r\n0\r\n\r\n", size)[:size],
			segment:       size/50 + 1<<random.IntN(18),
		}
	}

	for _, traits := range kinds {
		for n, i := range random.Perm(len(mix)) {
			chosen := traits[n%len(traits)]
			mix[i].traits = append(mix[i].traits, chosen.name)
			chosen.apply(mix[i])
		}
	}
	return mix
}

// mixSite serves a mix, and notes the requests that it gets for each exchange.
type mixSite struct {
	mix []*oddExchange
	// options are those of curl.
	options []string

	mu       sync.Mutex
	requests map[int][]string
}

// connectionField matches the header fields that describe a single connection. The gateway has two
// connections, one to each side.
var connectionField = regexp.MustCompile(`(?i)^(Connection|Upgrade):`)

func (s *mixSite) note(i int, head []string, body []byte, err error) {
	lines := slices.DeleteFunc(head, connectionField.MatchString)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests[i] = append(append(s.requests[i], lines...),
		fmt.Sprintf("%d bytes, %x, %v", len(body), sha256.Sum256(body), err))
}

// isControl reports whether a request is the gateway's, which looks for a page that can serve as a
// control.
func (x *oddExchange) isControl(header http.Header, target string) bool {
	withoutCookies := header.Get("Cookie") == "" && strings.Contains(strings.Join(x.requestFields, ""), "Cookie")
	return withoutCookies || strings.HasPrefix(target, "/?_=")
}

func (s *mixSite) respond(r rawRequest) bool {
	i, _ := strconv.Atoi(r.Header.Get("X-Case"))
	x := s.mix[i]
	if x.isControl(r.Header, strings.Fields(r.head)[1]) {
		return r.reply("")
	}
	if r.Header.Get("Expect") != "" {
		io.WriteString(r.conn, "HTTP/1.1 100 Continue\r\n\r\n")
	}

	body, err := io.ReadAll(r.Body)
	s.note(i, strings.Split(r.head, "\r\n"), body, err)
	fields := x.fields
	if x.end != staysOpen { // or the next request would race with the close
		fields = append(slices.Clone(fields), "Connection: close")
	}

	response := x.interim + x.statusLine + x.lineBreak + strings.Join(fields, x.lineBreak) + x.lineBreak + x.lineBreak
	if r.Method != "HEAD" {
		response += x.framedContent
	}

	for segment := range slices.Chunk([]byte(response), x.segment+len(response)/200) {
		r.conn.Write(segment)
	}
	if x.end == closesWithoutAlert {
		r.conn.NetConn().Close()
	}
	return x.end == staysOpen
}

// observed is one exchange as curl and the site have seen it.
type observed struct {
	exitCode           string
	inspected          bool
	response, requests []string
}

// fetch makes all exchanges with one curl, which reuses its connections.
func (s *mixSite) fetch(g inspector, parameters string) []observed {
	s.takeRequests()
	dir := g.TempDir()
	file := func(kind string, i int) string { return filepath.Join(dir, fmt.Sprint(kind, i)) }
	args := []string{"--disable"}
	for i, x := range s.mix {
		g.must(os.WriteFile(file("fields", i), []byte(strings.Join(x.requestFields, "\n")), 0o600))
		args = append(args, s.options...)
		args = append(args, "--silent", "--insecure", "--max-time", "60",
			"--expect100-timeout", "60", "--suppress-connect-headers",
			"--noproxy", "", "--proxy", "http://"+g.address, "--proxy-user",
			g.credentials(parameters), "--write-out", fmt.Sprintf("%03d:%%{exitcode} ", i),
			"--dump-header", file("head", i), "--output", file("body", i), "--header",
			"@"+file("fields", i), "--request-target", x.target, "--request", x.method)
		if x.method == "HEAD" {
			args = append(args, "--head")
		}

		if x.upload != "" {
			g.must(os.WriteFile(file("upload", i), []byte(x.upload), 0o600))
			args = append(args, "--data-binary", "@"+file("upload", i))
		}
		args = append(args, "https://"+rawHost, "--next")
	}

	out, err := exec.CommandContext(g.Context(), "curl", args[:len(args)-1]...).Output()
	codes, requests := strings.Fields(string(out)), s.takeRequests()
	if len(codes) != len(s.mix) {
		g.Fatalf("curl: %v, after %q", err, out)
	}

	slices.Sort(codes)
	all := make([]observed, len(s.mix))
	for i, x := range s.mix {
		head, _ := os.ReadFile(file("head", i))
		body, _ := os.ReadFile(file("body", i)) // curl writes no file without a body
		if x.method == "HEAD" {                 // the file has the head again
			body = nil
		}
		all[i] = observed{
			exitCode:  codes[i][len("000:"):],
			inspected: bytes.Contains(bytes.ToLower(head), []byte("x-egress-tries: 1\r\n")),
			requests:  requests[i],
			response:  append(x.meaningOf(string(head)), fmt.Sprintf("%d bytes, %x", len(body), sha256.Sum256(body))),
		}
	}
	return all
}

func (s *mixSite) takeRequests() map[int][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.requests
	s.requests = map[int][]string{}
	return taken
}

var (
	fold       = regexp.MustCompile(`\r?\n[ \t]+`)
	statusText = regexp.MustCompile(`^HTTP/[\d.]+ (\d{3}) ?(.*)`)
	fieldText  = regexp.MustCompile(`^([\w-]+) *:(.*)`)
	ownField   = regexp.MustCompile(`(?i)^(Connection|Transfer-Encoding|X-Egress-Proxy|X-Egress-Tries)$`)
)

// meaningOf returns the statuses, fields and trailers in what curl has dumped, in their order and
// letter case. It leaves out white space, lines that are no fields, repeated lengths and the
// gateway's own fields.
func (x *oddExchange) meaningOf(dump string) (lines []string) {
	for line := range strings.SplitSeq(fold.ReplaceAllString(dump, " "), "\n") {
		line = strings.ReplaceAll(line, "\r", " ")
		if status := statusText.FindStringSubmatch(line); status != nil {
			lines = append(lines, status[1]+" "+strings.TrimSpace(status[2]))
		}
		f := fieldText.FindStringSubmatch(line)
		if f != nil && !ownField.MatchString(f[1]) && (!x.falseLength || !strings.EqualFold(f[1], "Content-Length")) {
			lines = append(lines, f[1]+": "+strings.TrimSpace(f[2]))
		}
	}
	return slices.CompactFunc(lines, func(a, b string) bool { return a == b && strings.HasPrefix(a, "Content-Length") })
}
