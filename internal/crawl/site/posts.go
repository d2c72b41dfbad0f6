package site

import (
	"net/url"
	"slices"
	"strings"
)

// RepeatsPost reports whether a POST may be sent again. target is its path and query, as the client
// has sent them.
func (s Site) RepeatsPost(target string) bool {
	if s.Spec == nil {
		return false
	}
	listed := slices.ContainsFunc(s.Spec.RepeatablePosts, func(prefix string) bool {
		return strings.HasPrefix(target, prefix)
	})
	return listed && !mayLeavePrefix(target)
}

// mayLeavePrefix reports whether a server could resolve the request target to a path that no longer
// begins as target does, as with /search/../order.
func mayLeavePrefix(target string) bool {
	path, _, _ := strings.Cut(target, "?")
	decoded, err := url.PathUnescape(path)
	return err != nil || strings.Contains(decoded, "/..") || strings.Contains(decoded, `\..`)
}
