//go:build linux

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// views reads what needs attention in the three ways in which a user can. cluster can be nil.
type views struct {
	*testing.T
	cluster kube.Client
}

func (v views) factory(line string, out io.Writer) *factory.Factory {
	return &factory.Factory{
		Program: factory.NewProgram("linux", strings.Fields("epx "+line)),
		Out:     out, Notes: io.Discard,
		FakeKube: v.cluster,
	}
}

// status returns the lines of epx status under "Needs attention", and checks that --check fails
// exactly if there are any.
func (v views) status() (problems []string) {
	var out strings.Builder
	code := execute(v.Context(), v.factory("status --check", &out))
	_, list, _ := strings.Cut(out.String(), "\nNeeds attention:\n")
	for line := range strings.Lines(list) {
		problems = append(problems, strings.TrimSpace(line))
	}

	if code != min(len(problems), 1) {
		v.Errorf("epx status --check exits with %d:\n%s", code, &out)
	}
	return problems
}

var consoleItem = regexp.MustCompile(`<li id="finding:[^>]*><a(?: href="([^"]*)")?><b [^>]*>([^<]*)</b>(?:<span>([^<]*)</span>)?`)

// openConsole runs epx console until stop is called. fetch returns the page with a path.
func (v views) openConsole() (fetch func(path string) string, stop func()) {
	printed, out := io.Pipe()
	ctx, cancel := context.WithCancel(v.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer out.Close()
		execute(ctx, v.factory("console --read-only -o json", out))
	})
	var started struct{ Link string }
	if err := json.NewDecoder(printed).Decode(&started); err != nil {
		v.Error(err)
	}

	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	signedIn, err := browser.Get(started.Link)
	if err != nil {
		v.Fatal(err)
	}
	signedIn.Body.Close()

	// Paths and links are relative to the console's secret path.
	home := signedIn.Request.URL
	fetch = func(path string) string {
		res, err := browser.Get(home.String() + path[1:])
		if err != nil {
			v.Fatal(err)
		}
		defer res.Body.Close()
		page, _ := io.ReadAll(res.Body)
		return strings.ReplaceAll(string(page), home.Path, "/")
	}
	return fetch, func() {
		cancel()
		running.Wait()
	}
}

// console returns the items of the overview of epx console, and their links.
func (v views) console() (problems, links []string) {
	fetch, stop := v.openConsole()
	defer stop()

	var page string
	eventually.True(v, "the overview has loaded", func() bool {
		page = fetch("/")
		return consoleItem.MatchString(page) || strings.Contains(page, "Nothing needs attention")
	})

	for _, item := range consoleItem.FindAllStringSubmatch(page, -1) {
		links = append(links, html.UnescapeString(item[1]))
		problems = append(problems, html.UnescapeString(item[2]+" "+item[3]))
	}
	return problems, links
}

// webhook watches the data directory until every item has settled, and returns what was posted and
// what was logged.
func (v views) webhook() (posted, logged []string) {
	const end = "The end"
	messages := make(chan string, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Text string }
		json.NewDecoder(r.Body).Decode(&message)
		text, _, _ := strings.Cut(message.Text, " (epx on ")
		messages <- text
	}))
	defer receiver.Close()

	f := v.factory("status", io.Discard)
	execute(v.Context(), f)
	webhook, err := attention.NewWebhook(receiver.URL)
	if err != nil {
		v.Fatal(err)
	}

	var notes strings.Builder
	clock := clocktesting.NewFakeClock(time.Now())
	w := &host.Watcher{Installation: f.Installation, Events: io.Discard, Notes: &notes, Webhook: webhook, Clock: clock}
	w.Sample(v.Context())
	clock.Step(time.Minute)
	w.Sample(v.Context())
	if err := webhook.Post(end); err != nil {
		v.Fatal(err)
	}

	ctx, stop := context.WithCancel(v.Context())
	var running sync.WaitGroup
	running.Go(func() { webhook.Run(ctx, "host", func(error) {}) })
	defer running.Wait()
	defer stop()

	for text := <-messages; text != end; text = <-messages {
		posted = append(posted, strings.TrimPrefix(text, "Needs attention: "))
	}
	for line := range strings.Lines(notes.String()) {
		_, text, _ := strings.Cut(strings.TrimSpace(line), "Needs attention: ")
		logged = append(logged, text)
	}
	return posted, logged
}

// subjects returns the words that follow "No longer needs attention" for each item.
func (v views) subjects() (subjects []string) {
	f := v.factory("status", io.Discard)
	execute(v.Context(), f)
	status, err := report.ReadStatus(v.Context(), f.Installation)
	if err != nil {
		v.Fatal(err)
	}

	for _, item := range status.Items {
		subjects = append(subjects, item.Subject)
	}
	return subjects
}

// sameItems ignores the order, and the punctuation at which the console breaks a line.
func sameItems(a, b []string) error {
	plain := func(texts []string) (out []string) {
		for _, text := range texts {
			out = append(out, strings.TrimSpace(strings.NewReplacer(": ", " ", "; ", " ").Replace(text)))
		}
		slices.Sort(out)
		return out
	}
	if !slices.Equal(plain(a), plain(b)) {
		return fmt.Errorf("%q differs from %q", a, b)
	}
	return nil
}

func TestAttention_StatusConsoleAndWebhookAgree(t *testing.T) {
	for _, kind := range kindsOfProblem() {
		t.Run(kind.name, func(t *testing.T) {
			v := views{t, startHost(t, kind).cluster}
			status := v.status()
			if got := strings.Join(status, "\n"); !regexp.MustCompile(`\A` + kind.want + `\z`).MatchString(got) {
				t.Fatalf("epx status lists\n%s\nwant %s", got, kind.want)
			}

			console, links := v.console()
			if err := sameItems(console, status); err != nil {
				t.Errorf("the console: %v", err)
			}
			if len(status) > 0 && !slices.Contains(links, kind.link) {
				t.Errorf("the console links to %q, want %q", links, kind.link)
			}

			for _, subject := range v.subjects() {
				if strings.HasPrefix(subject, "that ") {
					t.Errorf("the subject %q is a clause, so the message about its end reads as if it still held",
						subject)
				}
			}

			posted, logged := v.webhook()
			wantPosted := status
			if kind.notPosted {
				wantPosted = nil
			}
			if err := errors.Join(sameItems(logged, status), sameItems(posted, wantPosted)); err != nil {
				t.Errorf("the log or the webhook: %v", err)
			}
		})
	}
}

func TestAttention_APrincipalElsewhereSeesOnlyItsOwnPart(t *testing.T) {
	h := startHost(t, problem{
		report: stalledFor(map[string]string{"alice": "shop.example", "bob": "news.example"}),
		cause:  func(h *fakeHost) { h.write("problems.json", `["crawl.yaml is invalid"]`) },
	})
	if all := (views{t, h.cluster}).status(); len(all) != 3 {
		t.Errorf("the host has the problems %q", all)
	}

	api := os.Getenv("EGRESS_API")
	isolate(t)
	t.Setenv("EGRESS_API", api)
	t.Setenv("DISCOVERY_TOKEN", alicesToken)
	v := views{T: t}
	status := v.status()
	if len(status) != 1 || !strings.HasPrefix(status[0], "shop.example") {
		t.Errorf("epx status shows Alice %q", status)
	}

	console, _ := v.console()
	if err := sameItems(console, status); err != nil {
		t.Errorf("her console: %v", err)
	}
}
