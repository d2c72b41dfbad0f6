package gcp

import (
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/api/googleapi"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// verb is the kind of an API request. The class of an error depends on the verb.
type verb string

const (
	verbGet    verb = "get"
	verbList   verb = "list"
	verbCreate verb = "insert"
	verbUpdate verb = "update"
	verbDelete verb = "delete"
)

// callError is the error of an API request, together with the request's verb, resource and name.
type callError struct {
	verb     verb
	resource string
	name     string
	err      error
}

func (e *callError) Error() string {
	if e.name == "" {
		return string(e.verb) + " " + e.resource + ": " + e.err.Error()
	}
	return string(e.verb) + " " + e.resource + " " + e.name + ": " + e.err.Error()
}

func (e *callError) Unwrap() error { return e.err }

// fail classifies err and wraps it in a provider.Error. It also makes the next Check call the API
// instead of relying on the last list.
func (p *Provider) fail(op, id string, err error) *provider.Error {
	p.heard.forget()
	v := classify(err)
	return provider.Wrap(v.class, op, p.name, id, said(err)).WithReason(v.reason).WithRetryAfter(v.retry)
}

func said(err error) error {
	if unusable, ok := errors.AsType[*credentialsError](err); ok {
		// The request does not matter, and its long URL would push the remedy out of the message.
		return message.Wrap(unusable.Error(), err)
	}

	text := err.Error()
	if answer, ok := errors.AsType[*googleapi.Error](err); ok {
		// googleapi.Error's own text includes the whole response body, which is useless if it is an
		// HTTP gateway's error page.
		what := answer.Message
		if what == "" {
			what = http.StatusText(answer.Code)
		}

		text = strconv.Itoa(answer.Code) + " " + what
		if reasons := reasonsOf(answer); len(reasons) > 0 {
			text += " (" + strings.Join(reasons, ", ") + ")"
		}
		if call, ok := errors.AsType[*callError](err); ok {
			text = (&callError{call.verb, call.resource, call.name, errors.New(text)}).Error()
		}
	}
	return message.Wrap(withoutMetadata(text), err)
}

// quoted matches an error message about instance metadata, up to the end of the value that it
// quotes. The metadata contains cloud-init, which may hold secrets.
var quoted = regexp.MustCompile(`(?is)(metadata[^'":]*)['":].*`)

// withoutMetadata cuts quoted metadata from an error message, because the API echoes rejected
// values, which may include cloud-init.
func withoutMetadata(text string) string { return quoted.ReplaceAllString(text, "$1 …") }

// absent reports whether the API responded that the requested resource does not exist. The response
// is the same if the zone or the project does not exist, so a caller must confirm that both exist
// before it concludes that the resource is gone.
func absent(err error) bool {
	answer, ok := errors.AsType[*googleapi.Error](err)
	return ok && answer.Code == http.StatusNotFound && len(answer.Errors) > 0 && answer.Errors[0].Reason == "notFound"
}

// conflicts reports whether the API says that the name is taken.
func conflicts(err error) bool {
	answer, ok := errors.AsType[*googleapi.Error](err)
	return ok && answer.Code == http.StatusConflict
}

// invalid reports whether the API rejected a request with 400 Bad Request.
func invalid(err error) bool {
	answer, ok := errors.AsType[*googleapi.Error](err)
	return ok && answer.Code == http.StatusBadRequest
}
