package attention

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

var start = time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)

// follow takes a sample every ten seconds. In samples, a dot is an absent item, and a letter is its
// reason. In the result, a capital letter is a beginning and a slash is an end.
func follow(samples string) string {
	var tracker Tracker
	told := []byte(strings.Repeat(".", len(samples)))
	for i, reason := range samples {
		var items []Item
		if reason != '.' {
			items = []Item{{Subject: "budget", Reason: string(reason), Text: start.Add(time.Duration(i)).String()}}
		}

		for _, change := range tracker.Update(start.Add(time.Duration(i)*10*time.Second), items) {
			told[i] = strings.ToUpper(change.Reason)[0]
			if change.Lasted > 0 {
				told[i] = '/'
			}
		}
	}
	return string(told)
}

func TestTracker_AnnouncesEachBeginningAndEndOnce(t *testing.T) {
	for name, c := range map[string][2]string{
		"a moment is not announced":          {"a.a.a...", "........"},
		"a lasting item begins and ends":     {"aaaa.....", ".A...../."},
		"a short absence is no end":          {"aa..a..a....", ".A........./"},
		"each reason is announced once":      {"aabbaabb....", ".AB......../"},
		"an item that returns ends later":    {"aa....aa.......", ".A.../.A....../"},
		"an item may return with its reason": {"aa....a.aa", ".A.../...A"},
	} {
		if got := follow(c[0]); got != c[1] {
			t.Errorf("%s: %s gives %s, want %s", name, c[0], got, c[1])
		}
	}
}

func TestTracker_StaysQuietAboutAnItemThatFlapsAllDay(t *testing.T) {
	for _, absent := range []int{1, 5, 30, 200} {
		period := "aaa" + strings.Repeat(".", absent)
		if n := strings.Count(follow(strings.Repeat(period, 8640/len(period))), "A"); n < 1 || n > 8 {
			t.Errorf("an item that is absent for %d samples has begun %d times", absent, n)
		}
	}
}

func TestTracker_ForgetsWhatHasEndedLongAgo(t *testing.T) {
	episode := "aa" + strings.Repeat(".", 400)
	if got := follow(episode + episode); got[:len(episode)] != got[len(episode):] {
		t.Errorf("two distant episodes differ: %s", got)
	}
}

func TestConclusions_AreLoggedWhenTheyAreNewAndEveryQuarterHour(t *testing.T) {
	var c Conclusions
	var logged []int
	for minute := range 25 {
		site := diagnosis.Site{Host: "shop.example", Behaviour: "limits", Conclusions: []string{"limits"}}
		if minute >= 5 {
			site.Conclusions = append(site.Conclusions, "bans")
		}
		for range c.Update(start.Add(time.Duration(minute)*time.Minute),
			[]diagnosis.Site{site, {Host: "quiet.example"}}) {
			logged = append(logged, minute)
		}
	}

	if want := []int{0, 5, 20}; !slices.Equal(logged, want) {
		t.Errorf("logged in the minutes %v, want %v", logged, want)
	}
}

func TestReadEvents_ReturnsTheNewestOfOneHostAndSkipsDamagedLines(t *testing.T) {
	dir := t.TempDir()
	line := func(host, text string) string { return Event{start, host, text}.String() + "\n" }
	files := map[string]string{
		"old": line("a.example", "1") + line("a.example", "2"),
		"new": line("a.example", "3") + "2030-01" + line("a.example", "cut") +
			line("b.example", "a.example") + line("a.example", "4"),
	}

	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	got, err := ReadEvents([]string{
		filepath.Join(dir, "missing"), filepath.Join(dir, "old"), filepath.Join(dir, "new"),
	}, "a.example", 3)
	if want := []Event{{start, "a.example", "4"}, {start, "a.example", "3"}, {start, "a.example", "2"}}; err != nil ||
		!slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

// startWebhook returns one that retries without pauses, and the errors that it gives up with.
func startWebhook(t *testing.T, target string) (*Webhook, <-chan error) {
	w, err := NewWebhook(target + "/secret")
	if err != nil {
		t.Fatal(err)
	}
	w.retries.Duration = 0
	failures := make(chan error, 2)
	go w.Run(t.Context(), "host", func(err error) { failures <- err })
	return w, failures
}

func TestWebhook_RetriesAndKeepsMarkupFromTakingEffect(t *testing.T) {
	var tries atomic.Int32
	bodies := make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tries.Add(1) < 3 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		body, _ := io.ReadAll(r.Body)
		bodies <- r.Header.Get("Content-Type") + " " + string(body)
	}))
	defer receiver.Close()

	w, _ := startWebhook(t, receiver.URL)
	w.Post(`<!channel> @all [a](b) "c"`)
	if got, want := <-bodies, `application/json {"text":"‹!channel› (at)all [a] (b) \"c\" (epx on host)"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWebhook_NoFailureShowsTheURL(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"responded with 404": http.NotFound,
		"responded with 302": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/", http.StatusFound)
		},
		"closed the connection": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"refused":               nil,
	} {
		receiver := httptest.NewServer(handler)
		defer receiver.Close()

		if handler == nil {
			receiver.Close()
		}
		w, failures := startWebhook(t, receiver.URL)
		w.Post("text")
		if got := (<-failures).Error(); !strings.Contains(got, want) ||
			strings.Contains(got, "secret") || strings.Contains(got, "127.0.0.1") {
			t.Errorf("got %q, want %q without the URL", got, want)
		}
	}
}

func TestWebhook_AReceiverThatHangsDelaysNoCaller(t *testing.T) {
	hanging, release := context.WithCancel(t.Context())
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-hanging.Done() }))
	defer receiver.Close()
	defer release()

	w, _ := startWebhook(t, receiver.URL)
	var last error
	for range queueLength + 2 {
		last = w.Post("text")
	}

	if last == nil {
		t.Error("the queue has no bound")
	}
}
