package monitor

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
)

// pollsToConfirm gives a client one to two seconds to send its credentials after a 407, or to use
// another connection.
const pollsToConfirm = 2

// mistake is something in the client's setup that the user can fix.
type mistake struct {
	shows  func(*counts) bool
	advice string
	// polls counts the polls at which it has shown.
	polls int
	named bool
}

type mistakes []*mistake

// mistakesOf returns the mistakes that are possible with the flags of a run.
func mistakesOf(o Options) mistakes {
	trust := "make it trust the file that EGRESS_CA_FILE names; browsers need --forward, and so does Java unless its connections are caught"
	if o.Forwarded {
		trust = "pass EGRESS_CHROMIUM_ARGS to Chromium, or make another client trust the file that EGRESS_CA_FILE names"
	}

	possible := mistakes{
		{shows: rejectsCA, advice: "the client seems to reject the gateway's certificate; " + trust},
		{
			shows:  lacksPassword,
			advice: "the client sends no proxy password, so the gateway rejects its requests; browsers and Java need --forward",
		},
		{
			shows:  hasWrongPassword,
			advice: "the gateway rejects the client's proxy user name or password; use the URL in EGRESS_GATEWAY",
		},
		{
			shows:  exceedsLimit,
			advice: "the gateway has turned connections away, which are losses; use fewer, or raise --gateway-arg=--max-connections",
		},
	}

	if !o.Inspected {
		possible = append(possible, &mistake{
			shows:  usesHTTPS,
			advice: "the command uses HTTPS without --inspect, so blocked pages are neither counted nor retried",
		})
	}
	return possible
}

func rejectsCA(c *counts) bool {
	return c[clientevent.LeftAfterCertificate] > 0 && c[clientevent.AcceptedCertificate] == 0
}

func lacksPassword(c *counts) bool {
	return c[clientevent.SentNoCredentials] > 0 &&
		c[clientevent.SentWrongCredentials]+c[clientevent.Authenticated] == 0
}

func hasWrongPassword(c *counts) bool {
	return c[clientevent.SentWrongCredentials] > 0 && c[clientevent.Authenticated] == 0
}

// unserved counts the connections that have not reached the gateway, or found it full or not ready.
func (c *counts) unserved() int64 {
	return c[clientevent.MetConnectionLimit] + c[clientevent.FoundUnavailable]
}

// failedLogins counts the failed logins if none has succeeded, and likewise the failed handshakes.
// Otherwise they are harmless: many clients send their password only after a 407, and browsers open
// connections that they never use.
func (c *counts) failedLogins() (connections int64) {
	if c[clientevent.Authenticated] == 0 {
		connections += c[clientevent.SentNoCredentials] + c[clientevent.SentWrongCredentials]
	}
	if rejectsCA(c) {
		connections += c[clientevent.LeftAfterCertificate]
	}
	return connections
}

func exceedsLimit(c *counts) bool { return c[clientevent.MetConnectionLimit] > 0 }

func usesHTTPS(c *counts) bool { return c[clientevent.OpenedOpaqueTunnel] > 0 }

// name gives the advice for each mistake once, when that has shown at so many polls.
func (all mistakes) name(c *counts, polls int, say func(string)) {
	for _, m := range all {
		if m.named || !m.shows(c) {
			continue
		}
		m.polls++
		if m.polls >= polls {
			m.named = true
			say(m.advice)
		}
	}
}

func (all mistakes) anyNamed() bool {
	return slices.ContainsFunc(all, func(m *mistake) bool { return m.named })
}
