package pushback_test

import (
	"net/http"
	"regexp"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

func auditedMessage(req *message.Request) audit.Message {
	m := audit.Message{Method: req.Method, Host: req.Host, URL: req.Path, Header: http.Header{}}
	for _, f := range req.Fields {
		m.Header.Add(f.Name, f.Value)
	}
	return m
}

func auditedVisit(req *message.Request, a *transport.Attempt, sent time.Time) audit.Visit {
	return audit.Visit{Message: auditedMessage(req), Exit: addressOf(a), Sent: sent}
}

// ask records a client's request for the auditor. The caller passes the response to the returned
// function, or nil if there is none.
func (w *world) ask(req *message.Request, principal, session string) (answer func(*message.Response)) {
	if w.unaudited {
		return func(*message.Response) {}
	}

	number := w.sites.log.Ask(audit.Request{Message: auditedMessage(req), Principal: principal, Session: session})
	req.Fields = append(req.Fields, message.Field{Name: audit.RequestField, Value: number})
	return func(resp *message.Response) {
		if resp == nil || req.Client.Left() {
			w.sites.log.Answer(number, 0, "")
			return
		}
		w.sites.log.Answer(number, resp.Status, valueOf(resp, audit.VisitField))
		if resp.Find(audit.MovedField) != nil {
			w.sites.log.Told(number)
		}
	}
}

func valueOf(resp *message.Response, name string) string {
	if f := resp.Find(name); f != nil {
		return f.Value
	}
	return ""
}

var crawlDelayLine = regexp.MustCompile(`Crawl-delay: (\d+)`)

// audit fails the test if this crawl has broken a promise, whatever the other crawls of its case
// do. The gateways must have stopped.
func (w *world) audit() {
	if w.unaudited {
		return
	}

	terms := audit.Terms{Host: mainHost, Secrets: []string{apiKey}, FlawlessProxies: w.flaky == nil && !w.sites.turnedAway}
	terms.Punishes = w.punishes
	terms.StatesQuota = w.statesQuota
	terms.RemembersHold = w.remembersHold
	if w.vendor {
		terms.IDLifetime = idLifetime
	}
	if w.site != nil {
		terms.ControlPath = w.site.ControlPath
		terms.MaxTries = w.site.MaxTries
		terms.Total = w.site.RateLimit.Total.Interval()
		terms.PerExit = w.site.RateLimit.PerExit.Interval()
	}

	// With a robotsModel, the gateway may never have read the file.
	if stated := crawlDelayLine.FindStringSubmatch(w.robots); stated != nil && w.robotsModel == nil {
		delay, _ := strconv.Atoi(stated[1])
		terms.CrawlDelay = time.Duration(delay) * time.Second
	}

	counts := audit.Counts{}
	for _, g := range w.replica {
		for reason, n := range g.Stats().Sent {
			counts[reason] += n
		}
	}

	if err := w.sites.log.Check(terms, counts); err != nil {
		w.Error(err)
	}
}
