// Package findings says what the operator is told about a site, and how sure that is. Nothing in it
// changes a decision about a request or an exit.
package findings

import (
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// noteMemory is how long something that a site has done is reported.
const noteMemory = 5 * time.Minute

// Log records what one site has done recently, such as limiting or banning, for the reports to the
// operator. The zero value is empty.
type Log struct {
	notes map[gatewayapi.Conclusion]Note
	doubt Doubt
}

// Note is how and when a site has given cause for one conclusion.
type Note struct {
	// Sign is the kind of the last rejection that has suggested the conclusion.
	Sign  site.Sign
	First time.Time
	Last  time.Time
}

// Add notes that a response of that kind suggests the conclusion c.
func (l *Log) Add(c gatewayapi.Conclusion, sign site.Sign, now time.Time) {
	first := l.notes[c].First
	if first.IsZero() || c == gatewayapi.Recovered {
		first = now
	}

	if l.notes == nil {
		l.notes = map[gatewayapi.Conclusion]Note{}
	}
	l.notes[c] = Note{Sign: sign, First: first, Last: now}
}

// Note returns the note for c, which is zero if there is none.
func (l *Log) Note(c gatewayapi.Conclusion) Note { return l.notes[c] }

// Len counts the notes.
func (l *Log) Len() int { return len(l.notes) }

// Withdraw drops the note for a conclusion that has proved wrong.
func (l *Log) Withdraw(c gatewayapi.Conclusion) { delete(l.notes, c) }

// WithdrawSign drops the notes whose kind of rejection has the same name as that sign.
func (l *Log) WithdrawSign(sign site.Sign) {
	maps.DeleteFunc(l.notes, func(_ gatewayapi.Conclusion, n Note) bool { return n.Sign.Name == sign.Name })
}

// Expire drops the old notes.
func (l *Log) Expire(now time.Time) {
	maps.DeleteFunc(l.notes, func(_ gatewayapi.Conclusion, n Note) bool { return now.Sub(n.Last) > noteMemory })
}

// outweighedBy has, for a conclusion, the stronger conclusions that explain it if they have the
// same kind of rejection. Before a limit or a ban is known, its rejections look like chance.
var outweighedBy = map[gatewayapi.Conclusion][]gatewayapi.Conclusion{
	gatewayapi.Errs:      {gatewayapi.Limits, gatewayapi.Recovered, gatewayapi.Firewalls},
	gatewayapi.Forbids:   {gatewayapi.Limits, gatewayapi.Recovered, gatewayapi.Firewalls},
	gatewayapi.Recovered: {gatewayapi.Limits, gatewayapi.Bans, gatewayapi.Firewalls},
}

// isOutweighed reports whether another note explains the note for c.
func (l *Log) isOutweighed(c gatewayapi.Conclusion) bool {
	return slices.ContainsFunc(outweighedBy[c], func(stronger gatewayapi.Conclusion) bool {
		return model.LooksAlike(l.notes[stronger].Sign, l.notes[c].Sign)
	})
}

// Doubt is a run of refusals for which requests were held back, although its URLs may simply be
// forbidden.
type Doubt struct {
	Sign site.Sign
	// OnLogin says that the run was taken for a limit on a login. Otherwise it was held against an exit.
	OnLogin bool
	// Prefix is what the refused paths have in common. Only Principal may see it.
	Prefix    string
	Principal string
}

// AddDoubt records a run of refusals whose URLs may simply be forbidden. It replaces the previous one.
func (l *Log) AddDoubt(d Doubt) { l.doubt = d }

// ClearDoubt follows a retry or a control request which shows that the refused URLs were not forbidden.
func (l *Log) ClearDoubt() { l.doubt = Doubt{} }

// Qualified returns f. If f rests on the last run of refusals that was passed to AddDoubt, the
// result also names the URLs that may simply be forbidden.
func (l *Log) Qualified(f gatewayapi.Finding) gatewayapi.Finding {
	d, doubted := l.doubt, gatewayapi.Forbids
	if d.OnLogin {
		doubted = gatewayapi.Limits
	}
	if f.Conclusion != doubted || f.Sign != d.Sign.Name || f.Principal != d.Principal {
		return f
	}

	f.Unsure = true
	f.Login = d.OnLogin
	f.ForbiddenPath = d.Prefix
	return f
}
