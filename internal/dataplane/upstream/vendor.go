package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// bodyTime bounds the wait for the body of an error response.
const bodyTime = time.Second

// Meaning is what an error response of a vendor means.
type Meaning string

// The meanings, as in the Proxy's spec.
const (
	Exhausted      Meaning = "Exhausted"
	NoExit         Meaning = "NoExit"
	SiteProhibited Meaning = "SiteProhibited"
)

// known is false for a meaning that a later release of the operator has added.
func (m Meaning) known() bool { return m == Exhausted || m == NoExit || m == SiteProhibited }

// ErrorRule gives a meaning to the error responses that it matches.
type ErrorRule struct {
	Match          site.Match `json:"match"`
	ReasonContains string     `json:"reasonContains,omitzero"`
	Meaning        Meaning    `json:"meaning"`
}

// VendorError says that an ErrorRule has matched the proxy's response.
type VendorError struct {
	Meaning Meaning
	// Reason has the status and the texts that the rule has found. It is printable ASCII, and has no other text of the response, which
	// could repeat the credentials.
	Reason string
}

func (e *VendorError) Error() string { return "the vendor responded with " + e.Reason }

// Explain returns a *VendorError if a rule of p matches the response to a plain request, and otherwise nil. That response can be the
// site's, so a status alone decides only if it is one of a proxy. Explain may buffer the body from c, but consumes none of it.
func (p *Proxy) Explain(c *wire.Conn, response *http1.Head) error {
	return p.explain(c, response, response.Status == http.StatusProxyAuthRequired || response.Status == http.StatusPaymentRequired)
}

// explain is Explain. own says that the response is known to be the proxy's.
func (p *Proxy) explain(c *wire.Conn, response *http1.Head, own bool) error {
	if len(p.Errors) == 0 || response.Status < http.StatusBadRequest {
		return nil
	}
	body := sync.OnceValue(func() []byte { return http1.Peek(c, response.Length, site.BodyLimit, time.Now().Add(bodyTime)).Content })
	for i := range p.Errors {
		rule := &p.Errors[i]
		found := rule.texts()
		if !rule.Meaning.known() || !own && len(found) == 0 {
			continue
		}
		if strings.Contains(strings.ToLower(response.Reason), strings.ToLower(rule.ReasonContains)) && rule.Match.Matches("", response, body) {
			return &VendorError{Meaning: rule.Meaning, Reason: strings.Join(append([]string{"status " + strconv.Itoa(response.Status)}, found...), " and ")}
		}
	}
	return nil
}

// explainSOCKS applies the rules to err, the result of a SOCKS5 handshake. A reply counts as the closest status, with its name as the reason.
func (p *Proxy) explainSOCKS(err error) error {
	if len(p.Errors) == 0 {
		return err
	}
	var response http1.Head
	if refused, is := errors.AsType[*RefusedError](err); is {
		response = http1.Head{Status: refused.Status, Reason: refused.Reply}
	} else if errors.Is(err, ErrAuth) {
		response = http1.Head{Status: http.StatusProxyAuthRequired}
	}
	return cmp.Or(p.explain(wire.Replay(nil), &response, true), err)
}

// texts quotes what the rule looks for besides the status.
func (r *ErrorRule) texts() (texts []string) {
	if r.ReasonContains != "" {
		texts = append(texts, strconv.QuoteToASCII(r.ReasonContains))
	}
	if h := r.Match.Header; h != nil {
		texts = append(texts, fmt.Sprintf("%+q", strings.TrimSuffix(h.Name+": "+h.Contains, ": ")))
	}
	if r.Match.BodyContains != "" {
		texts = append(texts, strconv.QuoteToASCII(r.Match.BodyContains))
	}
	return texts
}
