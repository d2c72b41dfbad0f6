package fleet

import (
	"cmp"
	"time"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// RotatingSpec converts r and applies the defaults. It returns nil if r is nil. The result shares
// the value slices of Choices with r.
func RotatingSpec(r *v1alpha1.Rotating) *rotating.Spec {
	if r == nil {
		return nil
	}

	s := &rotating.Spec{
		Username:      rotating.Template(cmp.Or(r.Username, "{username}")),
		Password:      rotating.Template(cmp.Or(r.Password, "{password}")),
		MaxAgeSeconds: int64(v1alpha1.DefaultMaxAge / time.Second),
		Choices:       policy.Choices{},
		FreeErrors:    r.FreeErrors,
	}
	if r.MaxAge != nil {
		s.MaxAgeSeconds = int64(r.MaxAge.Seconds())
	}
	if r.ResponseTimeout != nil {
		s.ResponseTimeoutSeconds = int64(r.ResponseTimeout.Seconds())
	}

	switch {
	case r.Ports != nil:
		s.IDs = rotating.Ports(uint16(r.Ports.From), uint16(r.Ports.To)) //nolint:gosec // the schema bounds them
	case s.Username.UsesID() || s.Password.UsesID():
		s.IDs = wordsOf(ptr.Deref(r.ID, v1alpha1.RotatingID{}))
	}

	for key, values := range r.Choices {
		s.Choices[key] = values
	}
	for i := range r.Errors {
		s.Errors = append(s.Errors, errorRuleOf(&r.Errors[i]))
	}

	for _, h := range r.Headers {
		s.Headers = append(s.Headers, rotating.Header(h))
	}
	return s
}

func wordsOf(id v1alpha1.RotatingID) rotating.IDs {
	base := 10
	if id.Alphabet == v1alpha1.AlphabetAlphanumeric {
		base = 36
	}
	return rotating.Words(int(ptr.Deref(id.Length, v1alpha1.DefaultIDLength)), base)
}

func errorRuleOf(e *v1alpha1.VendorError) proxyspec.ErrorRule {
	rule := proxyspec.ErrorRule{
		Match:          site.Match{BodyContains: e.Match.BodyContains},
		ReasonContains: e.Match.ReasonContains,
		Meaning:        proxyspec.Meaning(e.Meaning),
	}
	for _, status := range e.Match.Status {
		rule.Match.Status = append(rule.Match.Status, int(status))
	}

	if h := e.Match.Header; h != nil {
		rule.Match.Header = &site.HeaderMatch{Name: h.Name, Contains: h.Contains}
	}
	return rule
}

// Exhausted returns the message of p's verdict if the verdict is that the vendor's account is
// exhausted, and otherwise "".
func (p *Proxy) Exhausted() string {
	if v := &p.Verdict; v.Health == Unhealthy && v.Reason == v1alpha1.ReasonAccountExhausted {
		return v.Message
	}
	return ""
}
