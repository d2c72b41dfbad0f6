package monitor

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

func noRequests() runapi.State { return runapi.State{} }

// step is an event, and the simulated seconds that follow it.
type step struct {
	event   clientevent.Event
	seconds int
}

// linesOf returns what a run prints, with the line "end" where its command ends. Two of its four
// proxies take three seconds to check.
func linesOf(t *testing.T, o Options, steps []step) string {
	var lines []string
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		o.Say = func(line string) { lines = append(lines, line) }
		o.WhyWaiting = func(context.Context) string { return "" }
		o.State = noRequests
		o.Obstacles = func(context.Context) Obstacles { return Obstacles{} }
		o.NeedsSession = func(context.Context) string { return "" }
		o.CountProxies = func() (all, working, unchecked int) {
			if time.Since(began) < 3*time.Second {
				return 4, 2, 2
			}
			return 4, 3, 0
		}

		var m Monitor
		m.Observe(clientevent.Authenticated)
		stop := m.Start(t.Context(), o)
		<-time.After(pollInterval / 2)

		for _, s := range steps {
			m.Observe(s.event)
			<-time.After(time.Duration(s.seconds) * time.Second)
		}

		stop()
		o.Say("end")
		m.Finish()
	})
	return strings.Join(lines, "\n")
}

func TestMonitor_AdvisesASessionOnceAndAsksOnlyAfterTraffic(t *testing.T) {
	for quiet, want := range map[bool]string{false: "use a session", true: ""} {
		synctest.Test(t, func(t *testing.T) {
			var m Monitor
			var said string
			asked := 0
			stop := m.Start(t.Context(), Options{
				Quiet:        quiet,
				State:        noRequests,
				CountProxies: func() (all, working, unchecked int) { return 1, 1, 0 },
				NeedsSession: func(context.Context) string {
					asked++
					if asked <= pollsAfterTraffic {
						return ""
					}
					return "use a session"
				},
				Say: func(line string) { said += strings.TrimPrefix(line, "1 of 1 proxy is healthy") },
			})

			<-time.After(pollInterval / 2)
			m.Observe(clientevent.GotPage)
			<-time.After(time.Minute)
			synctest.Wait()
			if asked > pollsAfterTraffic {
				t.Errorf("the monitor has asked %d times for an idle client", asked)
			}

			for range 2 {
				m.Observe(clientevent.GotPage)
				<-time.After(time.Minute)
			}

			stop()
			if said != want || m.SessionAdvice() != want {
				t.Errorf("with quiet=%t, the monitor has said %q and remembers %q", quiet, said, m.SessionAdvice())
			}
		})
	}
}

func TestMonitor_ConcludesNothingFromMissingEvents(t *testing.T) {
	for name, seen := range map[string]counts{
		"no event":          {},
		"a 407":             {clientevent.SentNoCredentials: 1},
		"a pending request": {clientevent.BeganRequest: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Monitor
			stop := m.Start(t.Context(), Options{
				Quiet: true,
				State: noRequests,
				Say:   func(line string) { t.Errorf("%s: the monitor has said %q", name, line) },
			})

			for e := range clientevent.NumEvents {
				m.Add(e, seen[e])
			}
			m.MarkIncomplete()
			<-time.After(time.Hour)
			stop()
			if m.Finish() || m.TurnedAway() != (TurnedAway{}) {
				t.Errorf("%s: the monitor has found a mistake or a loss", name)
			}
		})
	}
}

func TestMonitor(t *testing.T) {
	const (
		request, page, failure = clientevent.BeganRequest, clientevent.GotPage, clientevent.GotError
		start                  = `2 of 4 proxies .* so far; 2 are still being checked\n3 of 4 proxies are healthy\n`
	)
	inspected, quiet := Options{Inspected: true}, Options{Inspected: true, Quiet: true}
	var slowHour []step
	for range 240 {
		slowHour = append(slowHour, step{request, 15}, step{page, 0})
	}

	for name, c := range map[string]struct {
		o     Options
		steps []step
		want  string
	}{
		"a short wait and an idle client": {inspected, []step{{request, 9}, {page, 600}}, start + `end`},
		"a long wait": {
			inspected, []step{{request, 170}, {page, 1}},
			start + `no page for 10s: 1 request waits .*\nno page for 30s.*\nno page for 1m30s.*\nthe crawl goes on after 2m50s\nend`,
		},
		"an outage": {
			inspected, []step{{request, 460}},
			start + `(no page for (10s|30s|1m30s|3m30s|5m30s|7m30s): .*\n){6}end`,
		},
		"errors are no pages": {
			inspected, []step{{request, 6}, {failure, 1}, {request, 6}, {failure, 5}},
			start + `no page for 10s.*1 request has ended with an error\nend`,
		},
		"an hour of slow pages": {inspected, slowHour, start + `(no page for 10s.*\nthe crawl goes on.*\n){6}end`},
		"a waiting tunnel":      {Options{}, []step{{request, 10}}, start + `no new connection for 10s.*\nend`},
		"quiet":                 {quiet, []step{{request, 170}, {page, 1}}, `end`},
		"HTTPS": {
			Options{Quiet: true},
			[]step{{clientevent.OpenedOpaqueTunnel, 60}},
			`.*without --inspect.*\nend`,
		},
		"a Site with passthrough": {quiet, []step{{clientevent.OpenedOpaqueTunnel, 60}}, `end`},
		"no password":             {quiet, []step{{clientevent.SentNoCredentials, 2}}, `.*no proxy password.*\nend`},
		"a wrong password": {
			quiet, []step{{clientevent.SentNoCredentials, 1}, {clientevent.SentWrongCredentials, 2}},
			`.*user name or password.*\nend`,
		},
		"a password after a 407": {
			quiet, []step{{clientevent.SentNoCredentials, 1}, {clientevent.Authenticated, 60}}, `end`,
		},
		"too many connections": {quiet, []step{{clientevent.MetConnectionLimit, 2}}, `.*--max-connections\nend`},
		"a rejected CA":        {quiet, []step{{clientevent.LeftAfterCertificate, 0}}, `end\n.*EGRESS_CA_FILE.*`},
		"an unused connection": {
			quiet, []step{{clientevent.LeftAfterCertificate, 1}, {clientevent.AcceptedCertificate, 60}},
			`end`,
		},
	} {
		if got := linesOf(t, c.o, c.steps); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: the lines are\n%s\nwant %s", name, got, c.want)
		}
	}
}
