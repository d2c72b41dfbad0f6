// Package rotating describes endpoints with many exits, which a vendor chooses by an ID in the
// credentials or by the port. It does no I/O and imports no Kubernetes package, because the
// operator and the gateways both use it.
//
// An exit ID that a site has refused gets no cooldown. The operator or gateway that uses the ID
// drops it, and a Sequence does not return it again until it has returned all other IDs. Memory use
// therefore depends only on the IDs that are in use.
package rotating

import (
	"crypto/rand"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

// Spec is spec.rotating of a Proxy, with its defaults applied. It does not change once it is shared.
type Spec struct {
	Username Template `json:"username"`
	Password Template `json:"password"`
	// IDs is the range of IDs that select an exit. It is zero for an endpoint that rotates its
	// exits by itself.
	IDs           IDs                   `json:"ids,omitzero"`
	MaxAgeSeconds int64                 `json:"maxAgeSeconds"`
	Choices       policy.Choices        `json:"choices,omitempty"`
	Errors        []proxyspec.ErrorRule `json:"errors,omitempty"`
	Headers       []Header              `json:"headers,omitempty"`
	// FreeErrors says that the vendor bills no request whose response matches one of Errors.
	FreeErrors bool `json:"freeErrors,omitzero"`
	// ResponseTimeoutSeconds is the user's timeout for a response through this endpoint, or 0 if
	// the user has set none.
	ResponseTimeoutSeconds int64 `json:"responseTimeoutSeconds,omitzero"`
}

// Header is a header field that is added to each request through the endpoint.
type Header struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// MaxAge returns how long an exit ID may be used.
func (s *Spec) MaxAge() time.Duration { return time.Duration(s.MaxAgeSeconds) * time.Second }

// KeepsSessions reports whether two connections can get the same exit. It returns true for a nil s,
// which stands for an ordinary proxy.
func (s *Spec) KeepsSessions() bool { return s == nil || s.IDs.Count > 0 }

// Selectable returns Choices, the attribute values that a client may select. It returns nil for a
// nil s.
func (s *Spec) Selectable() policy.Choices {
	if s == nil {
		return nil
	}
	return s.Choices
}

// AddedHeaders returns the header fields that are added to each request. It returns nil for a nil
// s.
func (s *Spec) AddedHeaders() []Header {
	if s == nil {
		return nil
	}
	return s.Headers
}

// ReadsTunnels reports whether a proxy is assumed to terminate the TLS of tunnels itself, because
// it has a CA for sites, a price per request or added headers. Through any other proxy, a response
// inside a tunnel comes from the site. s can be nil.
func (s *Spec) ReadsTunnels(siteCA string, perRequest money.Amount) bool {
	return siteCA != "" || perRequest > 0 || len(s.AddedHeaders()) > 0
}

// HasErrorRules reports whether s has rules that recognize the vendor's own error responses. s can
// be nil.
func (s *Spec) HasErrorRules() bool { return s != nil && len(s.Errors) > 0 }

// HasFreeErrors returns FreeErrors, which is false for a nil s.
func (s *Spec) HasFreeErrors() bool { return s != nil && s.FreeErrors }

// ResponseTimeout returns the user's timeout for a response, or 0 if the user has set none. s can
// be nil.
func (s *Spec) ResponseTimeout() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(s.ResponseTimeoutSeconds) * time.Second
}

// IDs is a range of numbers that select a vendor's exits. They are written in base 10 or 36, as
// Base says. If Base is 0, they are ports.
type IDs struct {
	First uint64 `json:"first"`
	Count uint64 `json:"count"`
	Base  int    `json:"base,omitzero"`
}

// Ports returns the IDs that are the ports from first to last.
func Ports(first, last uint16) IDs {
	return IDs{First: uint64(first), Count: uint64(max(first, last)-first) + 1}
}

// Words returns the range of all IDs that have length characters in base 10 or 36. length is at
// most 12. No ID begins with a zero.
func Words(length, base int) IDs {
	radix := uint64(base) //nolint:gosec // it is 10 or 36
	first := uint64(1)
	for range length - 1 {
		first *= radix
	}
	return IDs{First: first, Count: first * (radix - 1), Base: base}
}

// Exit is one exit of a rotating Proxy.
type Exit struct {
	// Name is a random name that stands for the exit in responses and reports.
	Name string `json:"name"`
	// Number is the position of this exit's ID within the range IDs.
	Number uint64 `json:"number,omitzero"`
	// IDs is the range of the vendor's exit IDs that was configured when this exit was made.
	IDs IDs `json:"ids,omitzero"`
	// Choices are the attribute values, such as a country, that the client has selected and that
	// are passed on to the vendor.
	Choices map[string]string `json:"choices,omitempty"`
}

// nameLength is the number of characters in an exit's name, which gives it 80 random bits.
const nameLength = 16

// ValidName reports whether name has the form of an Exit.Name.
func ValidName(name string) bool {
	return len(name) == nameLength && strings.Trim(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// NewExit returns the exit with that number for a request with these selectors. It copies only the
// selector values that Choices allows, so a client cannot add parameters to the credentials.
func (s *Spec) NewExit(number uint64, selectors ...map[string]string) Exit {
	e := Exit{Name: rand.Text()[:nameLength], Number: number, IDs: s.IDs}
	for key := range s.Choices {
		for _, selector := range selectors {
			value := selector[key]
			if !s.Choices.Admits(key, value) {
				continue
			}
			if e.Choices == nil {
				e.Choices = map[string]string{}
			}
			e.Choices[key] = strings.Clone(value)
		}
	}
	return e
}

// Has reports whether the exit e still leads to the same address. That is no longer so once the
// Spec's range of IDs has changed. s can be nil.
func (s *Spec) Has(e Exit) bool { return s != nil && s.IDs == e.IDs }

// Finish returns the address and credentials that reach the exit e. p is the proxy with the
// unchanged credentials from its Secret. The Spec may have changed since e was made.
func (s *Spec) Finish(p proxyspec.Proxy, e Exit) proxyspec.Proxy {
	values := values{username: p.Username, password: p.Password, selected: e.Choices, choices: s.Choices}
	if ids := s.IDs; ids.Count > 0 {
		id := ids.First + e.Number%ids.Count
		if ids.Base == 0 {
			p.Port = uint16(id) //nolint:gosec // Ports bounds it
		} else {
			values.id = strconv.FormatUint(id, ids.Base)
		}
	}

	p.Account = proxyspec.Account{Username: p.Username, Password: p.Password, ExitID: values.id}
	p.Username = s.Username.fill(&values)
	p.Password = s.Password.fill(&values)
	p.Errors = s.Errors
	return p
}
