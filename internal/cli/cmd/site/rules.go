package site

import (
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// registerRuleFlags adds flags that append rules, so that the rules are in the order of the command
// line.
func registerRuleFlags(f *pflag.FlagSet, rules *[]v1alpha1.SiteRule) {
	add := func(name string, result v1alpha1.SiteResult, parse func(string) (v1alpha1.ResponseMatch, error), usage string) {
		f.Func(name, usage, func(value string) error {
			if value == "" {
				return errEmptyValue
			}
			match, err := parse(value)
			*rules = append(*rules, v1alpha1.SiteRule{Match: match, Result: result})
			return err
		})
	}
	add("banned-text", v1alpha1.SiteResultBanned, matchText, "a response whose body contains this `TEXT` is a ban")
	add("banned-status", v1alpha1.SiteResultBanned, matchStatus, "a response with one of these `CODES` is a ban")
	add("banned-header", v1alpha1.SiteResultBanned, matchHeader,
		"a response with this header is a ban; `NAME[:TEXT]` can give a part of its value")
	add("rate-limited-text", v1alpha1.SiteResultRateLimited, matchText,
		"a response whose body contains this `TEXT` is a rate limit")
	add("rate-limited-status", v1alpha1.SiteResultRateLimited, matchStatus,
		"a response with one of these `CODES` is a rate limit")

	accept := func(name string, status int32, usage string) {
		f.Func(name, usage, func(list string) error {
			if list == "" {
				return errEmptyValue
			}

			for _, prefix := range splitPaths(list) {
				*rules = append(*rules, v1alpha1.SiteRule{
					Match:  matchPath(status, prefix),
					Result: v1alpha1.SiteResultOK,
				})
			}
			return nil
		})
	}
	accept("forbidden-path", http.StatusForbidden, "a 403 for a path with this `PREFIX` is no ban")
	accept("unauthorized-path", http.StatusUnauthorized, "a 401 for a path with this `PREFIX` is no loss of a run")
}

var (
	errEmptyValue = errors.New("the value is empty")
	// nextPath takes a comma for a separator only before a slash, because a path can contain commas.
	nextPath = regexp.MustCompile(`\s*,\s*/`)
)

// splitPaths returns the paths of a flag's value, such as /a,/b.
func splitPaths(list string) []string {
	paths := nextPath.Split(list, -1)
	for i := 1; i < len(paths); i++ {
		paths[i] = "/" + paths[i]
	}
	return paths
}

func matchText(text string) (v1alpha1.ResponseMatch, error) {
	return v1alpha1.ResponseMatch{BodyContains: text}, nil
}

func matchStatus(codes string) (v1alpha1.ResponseMatch, error) {
	var match v1alpha1.ResponseMatch
	for code := range strings.SplitSeq(codes, ",") {
		status, err := strconv.ParseInt(strings.TrimSpace(code), 10, 32)
		if err != nil || status < 200 || status > 999 {
			return match, errors.New("it must be status codes from 200 to 999, such as 401,503")
		}
		match.Status = append(match.Status, int32(status))
	}
	return match, nil
}

func matchHeader(field string) (v1alpha1.ResponseMatch, error) {
	return v1alpha1.ResponseMatch{Header: parseHeader(field)}, nil
}

// parseHeader takes NAME or NAME:TEXT.
func parseHeader(field string) *v1alpha1.HeaderMatch {
	name, text, _ := strings.Cut(field, ":")
	return &v1alpha1.HeaderMatch{Name: strings.TrimSpace(name), Contains: strings.TrimSpace(text)}
}

func matchPath(status int32, prefix string) v1alpha1.ResponseMatch {
	// A prefix already matches whatever follows it.
	if strings.HasPrefix(prefix, "/") {
		prefix = strings.TrimRight(prefix, "*")
	}
	return v1alpha1.ResponseMatch{Status: []int32{status}, PathPrefix: prefix}
}
