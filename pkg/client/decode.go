package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"
)

const (
	maxIDBytes      = 255
	maxMessageBytes = 300
	// maxTTL is longer than any server grants, and small enough that a time.Duration cannot overflow.
	maxTTL = 10 * 365 * 24 * time.Hour
)

// wrong returns an ErrBadAnswer that names the invalid field of a response and says what is wrong
// with it.
func wrong(member, why string) error {
	return fmt.Errorf("%w: field %s %s", ErrBadAnswer, member, why)
}

// decode unmarshals the JSON body into the struct that into points to. Unknown fields are ignored,
// because a newer server may send more.
func decode(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &kind) && kind.Field != "":
		return wrong(kind.Field, "has the wrong type")
	case errors.As(err, &kind):
		return fmt.Errorf("%w: it is not a JSON object", ErrBadAnswer)
	}
	return fmt.Errorf("%w: it is not JSON", ErrBadAnswer)
}

type wireError struct {
	Error      string  `json:"error"`
	Message    string  `json:"message"`
	Considered *int    `json:"considered"`
	AtCapacity int     `json:"atCapacity"`
	InCooldown int     `json:"inCooldown"`
	Unhealthy  int     `json:"unhealthy"`
	FreeAt     *string `json:"freeAt"`
}

// failure converts a response with an unexpected status into *NoMatchError, *APIError or ErrBadAnswer.
func (a *answer) failure() error {
	if a.status < 300 || a.status > 599 {
		return fmt.Errorf("%w: unexpected HTTP status %d", ErrBadAnswer, a.status)
	}

	after := parseRetryAfter(a.header, a.at)
	var w wireError
	if decode(a.body, &w) != nil || !errorCode(w.Error) {
		return &APIError{Status: a.status, Message: http.StatusText(a.status), RetryAfter: after}
	}
	if w.Error != "no_match" {
		return &APIError{Status: a.status, Code: w.Error, Message: printable(w.Message), RetryAfter: after}
	}

	e := &NoMatchError{AtCapacity: w.AtCapacity, InCooldown: w.InCooldown, Unhealthy: w.Unhealthy, RetryAfter: after}
	if w.Considered == nil {
		return wrong("considered", "is missing")
	}

	e.Considered = *w.Considered
	if min(e.Considered, e.AtCapacity, e.InCooldown, e.Unhealthy) < 0 {
		return wrong("considered", "or one of its parts is negative")
	}
	if e.Considered == 0 && w.Message != nothingMatches {
		e.Hint = printable(w.Message)
	}

	if w.FreeAt != nil {
		at, err := time.Parse(time.RFC3339, *w.FreeAt)
		if err != nil {
			return wrong("freeAt", "is not a time")
		}
		e.FreeAt = at
	}
	return e
}

// errorCode reports whether s has the form of an API error code: 1 to 64 lowercase letters and
// underscores.
func errorCode(s string) bool {
	return s != "" && len(s) <= 64 && !strings.ContainsFunc(s, func(c rune) bool {
		return c != '_' && (c < 'a' || c > 'z')
	})
}

// printable truncates s to maxMessageBytes and replaces unprintable characters, which could be used
// to forge a log line.
func printable(s string) string {
	if len(s) > maxMessageBytes {
		s = strings.ToValidUTF8(s[:maxMessageBytes], "")
	}
	return strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return '?'
		}
		return c
	}, s)
}

type wireLease struct {
	LeaseID    string    `json:"leaseID"`
	Proxy      wireProxy `json:"proxy"`
	Exit       string    `json:"exit"`
	ExpiresAt  string    `json:"expiresAt"`
	TTLSeconds *int64    `json:"ttlSeconds"`
	Epoch      string    `json:"epoch"`
}

// grant is the validated content of the server's response to a lease request or renewal.
type grant struct {
	id, epoch string
	proxy     Proxy
	exit      string
	ttl       time.Duration
}

// grant decodes and validates the response to a lease request or renewal. It accepts a TTL of 0,
// because a renewal just before the lease's maximum lifetime grants less than a second.
func (a *answer) grant() (grant, error) {
	var w wireLease
	if err := decode(a.body, &w); err != nil {
		return grant{}, err
	}

	switch {
	case !visible(w.LeaseID, maxIDBytes):
		return grant{}, wrong("leaseID", "must be 1 to 255 visible ASCII characters")
	case !visible(w.Epoch, maxIDBytes):
		return grant{}, wrong("epoch", "must be 1 to 255 visible ASCII characters")
	case w.TTLSeconds == nil || *w.TTLSeconds < 0 || *w.TTLSeconds > int64(maxTTL/time.Second):
		return grant{}, wrong("ttlSeconds", "is missing or out of range")
	}

	if _, err := time.Parse(time.RFC3339, w.ExpiresAt); err != nil {
		return grant{}, wrong("expiresAt", "is not a time")
	}

	p, err := w.Proxy.proxy("proxy.")
	switch {
	case err != nil:
		return grant{}, err
	case p.URL == "":
		return grant{}, wrong("proxy.url", "is missing")
	}

	return grant{
		id:    w.LeaseID,
		epoch: w.Epoch,
		proxy: p,
		exit:  w.Exit,
		ttl:   time.Duration(*w.TTLSeconds) * time.Second,
	}, nil
}

func visible(s string, most int) bool {
	return s != "" && len(s) <= most && !strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' })
}

type wireProxy struct {
	Namespace           string            `json:"namespace"`
	Name                string            `json:"name"`
	URL                 string            `json:"url"`
	IP                  string            `json:"ip"`
	Port                int               `json:"port"`
	Provider            string            `json:"provider"`
	Mode                string            `json:"mode"`
	Attributes          map[string]string `json:"attributes"`
	Phase               string            `json:"phase"`
	Healthy             bool              `json:"healthy"`
	LatencyMillis       *int64            `json:"latencyMillis"`
	ExitAddress         string            `json:"exitAddress"`
	ObservedCountry     string            `json:"observedCountry"`
	ActiveLeases        int               `json:"activeLeases"`
	MaxConcurrentLeases int               `json:"maxConcurrentLeases"`
	Cordoned            bool              `json:"cordoned"`
	Unavailable         string            `json:"unavailable"`
	OpenConnections     int               `json:"openConnections"`
	Rotating            *Rotating         `json:"rotating"`
	Failure             string            `json:"failure"`
	FailureReason       string            `json:"failureReason"`
	Exhausted           string            `json:"exhausted"`
	Group               string            `json:"group"`
	Tier                int               `json:"tier"`
	Price               Price             `json:"price"`
	Certificate         string            `json:"certificate"`
	Auth                *struct {
		Username string `json:"username"`
		Password string `json:"password"`
	} `json:"auth"`
}

// proxy validates w and converts it to a Proxy. at is the path of w in the response, and prefixes
// the field names in errors.
func (w *wireProxy) proxy(at string) (Proxy, error) {
	switch {
	case w.Namespace == "" || strings.Contains(w.Namespace, "/"):
		return Proxy{}, wrong(at+"namespace", "is missing or contains a slash")
	case w.Name == "" || strings.Contains(w.Name, "/"):
		return Proxy{}, wrong(at+"name", "is missing or contains a slash")
	case w.Port < 0 || w.Port > 65535:
		return Proxy{}, wrong(at+"port", "is out of range")
	case w.ActiveLeases < 0:
		return Proxy{}, wrong(at+"activeLeases", "is negative")
	case w.MaxConcurrentLeases < 0:
		return Proxy{}, wrong(at+"maxConcurrentLeases", "is negative")
	case w.LatencyMillis != nil && (*w.LatencyMillis < 0 || *w.LatencyMillis > time.Hour.Milliseconds()):
		return Proxy{}, wrong(at+"latencyMillis", "is out of range")
	case w.URL != "" && !proxyURL(w.URL):
		return Proxy{}, wrong(at+"url", "is not http://host:port")
	}

	p := Proxy{
		Namespace: w.Namespace, Name: w.Name, URL: w.URL, IP: w.IP, Port: w.Port, Provider: w.Provider, Mode: w.Mode,
		Attributes: w.Attributes, Phase: w.Phase, Healthy: w.Healthy,
		ExitAddress: w.ExitAddress, ObservedCountry: w.ObservedCountry,
		ActiveLeases: w.ActiveLeases, MaxConcurrentLeases: w.MaxConcurrentLeases, Cordoned: w.Cordoned,
		Unavailable: w.Unavailable, OpenConnections: w.OpenConnections,
		Rotating: w.Rotating, Exhausted: w.Exhausted, Failure: w.Failure,
		FailureReason: w.FailureReason,
		Group:         w.Group, Tier: w.Tier, Price: w.Price, Certificate: w.Certificate,
	}

	if w.LatencyMillis != nil {
		// Zero stands for an unknown latency.
		p.Latency = max(time.Duration(*w.LatencyMillis)*time.Millisecond, time.Microsecond)
	}

	if a := w.Auth; a != nil {
		if a.Username == "" || strings.Contains(a.Username, ":") {
			return Proxy{}, wrong(at+"auth.username", "is missing or contains a colon")
		}
		p.Auth = &Credentials{Username: a.Username, Password: NewSecret(a.Password)}
	}
	return p, nil
}

func proxyURL(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https" || u.Scheme == "socks5") &&
		u.Hostname() != "" && u.Port() != "" &&
		u.User == nil && u.Path == "" && u.RawQuery == "" && !u.ForceQuery && u.Fragment == ""
}
