package runs

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

var (
	page   = gatewayapi.Ending{Result: gatewayapi.OK, Status: 200}
	banned = gatewayapi.Ending{Result: gatewayapi.Banned, Status: 403}
)

func get(path string) *message.Request {
	return &message.Request{
		Method: "GET", Address: "shop.test:80",
		Path: path, Client: message.NoClient{},
	}
}

func fetch(r *Run, m *message.Request, e gatewayapi.Ending) {
	r.Begin(m, "shop.test").End(e, gatewayapi.Results{})
}

// lateBody is a body that has not arrived with its head.
type lateBody struct{ *message.Buffer }

func post(content string, late bool) *message.Request {
	m, body := get("/api"), &message.Buffer{Content: []byte(content)}
	m.Method = "POST"
	m.Length = int64(len(content))
	m.Body = body
	if late {
		m.Body = lateBody{body}
	}
	return m
}

func TestRun_ABodyHasOneHashHoweverItArrives(t *testing.T) {
	for name, read := range map[string]func(*Request, *message.Request){
		"relayed":    func(_ *Request, m *message.Request) { m.Body.Stream(&message.Buffer{}) },
		"never sent": func(r *Request, _ *message.Request) { r.Fail() },
	} {
		ledger := losses.NewLedger()
		run := New(ledger)
		for _, content := range []string{"page=1", "page=2", "page=3"} {
			m := post(content, true)
			r := run.Begin(m, "shop.test")
			read(r, m)
			r.End(banned, gatewayapi.Results{})
		}

		fetch(run, post("page=2", false), page)
		if lost := ledger.Report().Count; lost != 2 {
			t.Errorf("%s: %d are lost, want 2", name, lost)
		}
	}
}

func TestRun_AFailureThatIsNoticedAfterItsRetryIsNoLoss(t *testing.T) {
	ledger := losses.NewLedger()
	run := New(ledger)
	retried, abandoned := run.Begin(post("page=1", false), "shop.test"), run.Begin(post("page=2", false), "shop.test")
	fetch(run, post("page=1", false), page)
	retried.End(banned, gatewayapi.Results{})
	abandoned.End(banned, gatewayapi.Results{})
	if lost := ledger.Report().Count; lost != 1 || len(run.open) > 0 {
		t.Errorf("%d are lost, and %d are open", lost, len(run.open))
	}
}

func TestRun_OnlyWhatCanBeAPageWaitsOrReceives(t *testing.T) {
	run, script := New(losses.NewLedger()), get("/app.js")
	script.Fields = []message.Field{{Name: "Sec-Fetch-Dest", Value: "script"}}
	run.Begin(script, "shop.test").Respond(page)
	run.Begin(get("/blocked"), "shop.test").Respond(banned)
	run.Begin(&message.Request{Method: "CONNECT"},
		"other.test").Respond(gatewayapi.Ending{Result: gatewayapi.Relayed})
	if s := run.State(); fmt.Sprint(s.Waiting, s.Receiving, s.WaitingFor) != "1 1 [shop.test]" {
		t.Errorf("the state is %+v", s)
	}
}

func TestRun_NamesTheFirstHostOfALocalNetwork(t *testing.T) {
	run := New(losses.NewLedger())
	for _, host := range []string{"shop.test", "localhost", "2001:db8::1", "splash", "redis"} {
		run.Begin(get("/"), host).End(gatewayapi.Ending{}, gatewayapi.Results{})
	}
	if got := run.State().BareHost; got != "splash" {
		t.Errorf("the host is %q", got)
	}
}

// reader is the client of a stream. It reads nothing until resume is closed.
type reader struct {
	message.Buffer
	resume chan struct{}
	done   chan struct{}
}

func (r *reader) Flush() error {
	<-r.resume
	return nil
}

func startReader(t *testing.T, registry *Registry, principal, id string) *reader {
	resp, failed := registry.Serve(t.Context(), principal, id, runapi.StreamPath)
	if failed != nil {
		t.Fatal(failed.Text)
	}

	r := &reader{resume: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(r.done)
		defer resp.Body.Close()
		resp.Body.Stream(r)
	}()
	return r
}

// all returns the URLs in the stream, and its last message.
func (r *reader) all(t *testing.T) (urls []string, last runapi.Message) {
	<-r.done
	for line := range strings.Lines(string(r.Content)) {
		last = runapi.Message{}
		if err := json.Unmarshal([]byte(line), &last); err != nil {
			t.Fatal(errors.Join(err, errors.New(line)))
		}
		if last.Outcome != nil {
			urls = append(urls, last.Outcome.URL)
		}
	}
	return urls, last
}

func TestRegistry_AnotherPrincipalCanNeitherReadNorEndARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := NewRegistry(clock.RealClock{})
		ours := startReader(t, registry, "us", "id")
		close(ours.resume)
		if _, failed := registry.Serve(t.Context(), "them", "id", runapi.EndPath); failed != noSuchRun ||
			registry.Find("them", "id") != nil {
			t.Fatalf("another principal has found the run: %v", failed)
		}
		if _, failed := registry.Serve(t.Context(), "us", "id", runapi.StreamPath); failed != runExists {
			t.Fatalf("a second stream gets %v", failed)
		}

		theirs := startReader(t, registry, "them", "id")
		close(theirs.resume)
		registry.Reported(&gatewayapi.Report{
			Findings: []gatewayapi.Finding{{Principal: "them", Host: "shop.test", Conclusion: gatewayapi.NeedsSession}},
		}, time.Now(), 1)

		for principal, r := range map[string]*reader{"us": ours, "them": theirs} {
			fetch(registry.Find(principal, "id"), get("/"+principal), banned)
			registry.Serve(t.Context(), principal, "id", runapi.EndPath)
			urls, last := r.all(t)
			if fmt.Sprint(urls) != "[http://shop.test/"+principal+"]" || !last.Complete ||
				(len(last.State.Findings) > 0) != (principal == "them") {
				t.Errorf("%s has read %q and %+v", principal, urls, last.State)
			}
		}

		if len(registry.runs) > 0 {
			t.Errorf("the registry keeps %v", registry.runs)
		}
	})
}

// synctest would report a deadlock if a request waited for the reader.
func TestRegistry_ARunThatStopsReadingBreaksAndKeepsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := NewRegistry(clock.RealClock{})
		r := startReader(t, registry, "us", "id")
		synctest.Wait()
		run, long := registry.Find("us", "id"), strings.Repeat("a", 32<<10)
		for i := range 2 * maxBacklog / len(long) {
			fetch(run, get("/"+strconv.Itoa(i)+long), banned)
		}

		if kept := len(run.shared.queue); kept > 0 {
			t.Errorf("the feed keeps %d messages", kept)
		}

		close(r.resume)
		if _, last := r.all(t); last.Broken != tooSlow || last.Complete {
			t.Errorf("the last message is %+v", last)
		}
	})
}

func TestRegistry_BoundsTheRunsOfEachPrincipal(t *testing.T) {
	registry := NewRegistry(clock.RealClock{})
	for i := range maxPerPrincipal {
		registry.Serve(t.Context(), "greedy", strconv.Itoa(i), runapi.StreamPath)
	}
	_, greedy := registry.Serve(t.Context(), "greedy", "last", runapi.StreamPath)
	if _, other := registry.Serve(t.Context(), "other", "first", runapi.StreamPath); greedy != tooManyRuns || other != nil {
		t.Errorf("the responses are %v and %v", greedy, other)
	}
}

func TestRegistry_OneOfSeveralGatewaysBreaksAndRefusesRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := NewRegistry(clock.RealClock{})
		r := startReader(t, registry, "us", "id")
		close(r.resume)
		registry.Reported(&gatewayapi.Report{}, time.Now(), 2)
		_, last := r.all(t)
		if _, failed := registry.Serve(t.Context(), "us", "next", runapi.StreamPath); last.Broken == "" ||
			failed != severalGateways {
			t.Errorf("the last message is %+v, and the next run gets %v", last, failed)
		}
	})
}

func TestRegistry_AStoppingRunLeavesOnlyItsOwnQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := NewRegistry(clock.RealClock{})
		join := func(id string) message.Client {
			registry.Serve(t.Context(), "us", id, runapi.StreamPath)
			m := get("/")
			registry.Find("us", id).Begin(m, "shop.test").Join(m, time.Now())
			return m.Client
		}
		queued, sent, other := join("stops"), join("stops"), join("goes-on")
		sent.Touch()
		registry.Serve(t.Context(), "us", "stops", runapi.StopPath)
		<-time.After(stoppingWait)
		if !queued.Left() || sent.Left() || other.Left() {
			t.Errorf("the queued, the sent and the other request have left: %t, %t, %t",
				queued.Left(), sent.Left(), other.Left())
		}

		<-time.After(runapi.StoppingTime)
		if queued.Left() {
			t.Error("a command that has survived its signal still counts as stopping")
		}
	})
}
