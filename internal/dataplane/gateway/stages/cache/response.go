package cache

import (
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxVary bounds the fields that a lookup compares for one stored response.
const maxVary = 16

// terms say for which requests, and until when, a response may be reused.
type terms struct {
	// vary has the names in the response's Vary field.
	vary []string
	// variant is the digest of the values that the request had in the header fields which the
	// response's Vary field names.
	variant digest
	// generated is when the response had the age 0, by the gateway's clock.
	generated time.Time
	// expires is when the response stops being fresh. It is zero for a response that must be
	// revalidated for each request.
	expires time.Time
	// arrivedFresh says that the response had not expired when the site last sent or confirmed it.
	arrivedFresh bool
	setsCookie   bool
}

func (t *terms) suit(req *message.Head) bool { return variantOf(req, t.vary) == t.variant }

func (t *terms) isSameVariant(other *terms) bool {
	return t.variant == other.variant && slices.Equal(t.vary, other.vary)
}

func (t *terms) isFresh(now time.Time) bool { return now.Before(t.expires) }

// withCookie returns the terms t for a response that sets a cookie. Such a response is never fresh,
// because each client must get its own cookie from the site.
func (t *terms) withCookie() terms {
	return terms{vary: t.vary, variant: t.variant, generated: t.generated, setsCookie: true}
}

// termsOf returns the terms on which RFC 9111 allows a response to be reused, given when it was
// requested and received. A response that is malformed or ambiguous is not storable. A response can
// be storable although it is not fresh.
func termsOf(req, resp *message.Head, requested, received time.Time) (_ terms, isStorable bool) {
	directives, isValid := directivesOf(resp)
	if !isValid || !isShareableFile(resp, directives) {
		return terms{}, false
	}

	vary := itemsOf(resp, "Vary")
	if len(vary) > maxVary || slices.ContainsFunc(vary, func(name string) bool {
		return name == "*" || !httpguts.ValidHeaderFieldName(name)
	}) {
		return terms{}, false
	}

	date, hasDate := timeOf(resp, "Date")
	if !hasDate {
		date = received
	}

	age, isValid := ageOf(resp)
	if !isValid {
		return terms{}, false
	}

	t := terms{vary: vary, variant: variantOf(req, vary), generated: requested.Add(-age)}
	if date.Before(t.generated) {
		t.generated = date
	}
	if setsCookie(resp) {
		return t.withCookie(), true
	}

	if _, mustAsk := directives["no-cache"]; !mustAsk {
		t.expires = t.generated.Add(lifetimeOf(resp, directives, date))
		t.arrivedFresh = t.isFresh(received)
	}
	return t, true
}

func setsCookie(resp *message.Head) bool { return resp.Find("Set-Cookie") != nil }

func isShareableFile(resp *message.Head, directives map[string]string) bool {
	for _, forbidding := range []string{"private", "no-store"} {
		if _, has := directives[forbidding]; has {
			return false
		}
	}

	switch {
	case resp.Status != http.StatusOK, resp.Find("Content-Range") != nil:
		return false
	case resp.Length == message.UntilClose:
		// A body that ends with its connection looks complete even when it is cut off.
		return false
	}
	return !site.IsHTML(resp) // An HTML response may be a block page that no rule recognizes.
}

// directivesOf returns the directives in Cache-Control as a map from their lower-case names to
// their arguments. Only private and no-cache need a quoted list as their argument, so any argument
// that is not an HTTP token makes the field invalid.
func directivesOf(resp *message.Head) (_ map[string]string, isValid bool) {
	directives := map[string]string{}
	for _, item := range itemsOf(resp, "Cache-Control") {
		name, argument, hasArgument := strings.Cut(item, "=")
		if !httpguts.ValidHeaderFieldName(name) || hasArgument && !httpguts.ValidHeaderFieldName(argument) {
			return nil, false
		}

		name = strings.ToLower(name)
		if earlier, isRepeated := directives[name]; isRepeated && earlier != argument {
			return nil, false
		}
		directives[name] = argument
	}
	return directives, true
}

func joinedValues(h *message.Head, name string) string { return strings.Join(valuesOf(h, name), ",") }

// itemsOf returns copies of the comma-separated items in all fields with that name.
func itemsOf(h *message.Head, name string) (items []string) {
	for item := range strings.SplitSeq(joinedValues(h, name), ",") {
		if item = strings.Trim(item, " \t"); item != "" {
			items = append(items, strings.Clone(item))
		}
	}
	return items
}

// lifetimeOf returns how long a response stays fresh. It returns 0 unless the response states a
// valid lifetime.
func lifetimeOf(resp *message.Head, directives map[string]string, date time.Time) time.Duration {
	for _, name := range []string{"s-maxage", "max-age"} {
		if argument, has := directives[name]; has {
			lifetime, _ := parseSeconds(argument)
			return lifetime
		}
	}

	if expires, has := timeOf(resp, "Expires"); has {
		// The lifetime is no longer than the largest possible Age.
		return min(max(expires.Sub(date), 0), math.MaxInt32*time.Second)
	}
	return 0
}

func ageOf(resp *message.Head) (_ time.Duration, isValid bool) {
	values := valuesOf(resp, "Age")
	if len(values) == 0 {
		return 0, true
	}
	return parseSeconds(strings.Join(values, ","))
}

// timeOf returns the date in the header field with that name. It reports false unless there is
// exactly one such field, and its date is valid.
func timeOf(resp *message.Head, name string) (time.Time, bool) {
	t, err := http.ParseTime(joinedValues(resp, name))
	return t, err == nil
}

// parseSeconds parses a number of seconds. It treats a number that is too large as the largest
// valid number.
func parseSeconds(text string) (_ time.Duration, isValid bool) {
	if strings.Trim(text, "0123456789") != "" {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 32)
	return time.Duration(n) * time.Second, err == nil || errors.Is(err, strconv.ErrRange)
}
