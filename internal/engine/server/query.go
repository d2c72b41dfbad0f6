package server

import (
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	maxSelector  = 32
	defaultLimit = 500
	maxLimit     = 1000
)

// parameters parses a query string. Every name must be in known or begin with prefix (unless prefix
// is empty), and no name may repeat.
func parameters(raw, prefix string, known ...string) (map[string]string, *apiError) {
	if raw == "" {
		return nil, nil
	}

	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, invalid("the query string is malformed")
	}

	allowed := map[string]bool{}
	for _, name := range known {
		allowed[name] = true
	}

	out := make(map[string]string, len(values))
	for name, v := range values {
		if !allowed[name] && (prefix == "" || !strings.HasPrefix(name, prefix)) {
			if len(known) == 0 {
				return nil, invalid("this operation takes no query parameters")
			}
			return nil, invalid("unknown query parameter; supported parameters: %s", strings.Join(known, ", "))
		}
		if len(v) != 1 {
			return nil, invalid("a query parameter appears twice")
		}
		out[name] = v[0]
	}
	return out, nil
}

// listQuery has the parameters of a request for the list of proxies.
type listQuery struct {
	namespace string
	selector  map[string]string
	healthy   *bool
	limit     int
	// after is the last proxy of the previous page.
	after *types.NamespacedName
}

func parseList(raw string) (q listQuery, failure *apiError) {
	const attr = "attr."
	params, failure := parameters(raw, attr, "healthy", "namespace", "limit", "continue", "attr.<key>")
	if failure != nil {
		return q, failure
	}

	q.limit, q.selector = defaultLimit, map[string]string{}
	for name, value := range params {
		switch name {
		case "healthy":
			if value != "true" && value != "false" {
				return q, invalid("healthy must be true or false")
			}
			healthy := value == "true"
			q.healthy = &healthy
		case "namespace":
			q.namespace, failure = value, namespace("namespace", value)
		case "limit":
			q.limit, failure = pageLimit(params)
		case "continue":
			q.after, failure = parseContinue(value)
		default:
			q.selector[strings.TrimPrefix(name, attr)] = value
		}

		if failure != nil {
			return q, failure
		}
	}
	return q, selector("attr", q.selector)
}

func namespace(member, value string) *apiError {
	if len(validation.IsDNS1123Label(value)) > 0 {
		return invalid("%s must be the name of a namespace", member)
	}
	return nil
}

// selector checks that the keys and values of s are valid as attributes of a proxy, because no
// other selector could ever match.
func selector(member string, s map[string]string) *apiError {
	if len(s) > maxSelector {
		return invalid("%s may name at most %d attributes", member, maxSelector)
	}

	for k, v := range s {
		if len(validation.IsQualifiedName(k)) > 0 {
			return invalid("a key in %s is not a valid label key", member)
		}
		if len(validation.IsValidLabelValue(v)) > 0 {
			return invalid("a value in %s is not a valid label value", member)
		}
	}
	return nil
}

// parseObjectKey parses a value of the form namespace/name, and reports whether it is valid.
func parseObjectKey(value string) (types.NamespacedName, bool) {
	ns, name, ok := strings.Cut(value, "/")
	ok = ok && len(validation.IsDNS1123Label(ns)) == 0 && len(validation.IsDNS1123Subdomain(name)) == 0
	return types.NamespacedName{Namespace: ns, Name: name}, ok
}

// pageLimit returns the validated query parameter "limit", or the default page size.
func pageLimit(params map[string]string) (int, *apiError) {
	value, given := params["limit"]
	if !given {
		return defaultLimit, nil
	}

	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > maxLimit {
		return 0, invalid("limit must be a whole number between 1 and %d", maxLimit)
	}
	return n, nil
}

// continueAfter returns the continue token for the page after the entry at position. Clients must
// treat the token as opaque.
func continueAfter(position string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(position))
}

// position decodes a token that continueAfter has made. It returns "" if the token is malformed.
func position(token string) string {
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil {
		return ""
	}
	return string(raw)
}

func badContinue() *apiError { return invalid("continue must be the token from the previous page") }

func parseContinue(token string) (*types.NamespacedName, *apiError) {
	key, ok := parseObjectKey(position(token))
	if !ok {
		return nil, badContinue()
	}
	return &key, nil
}
