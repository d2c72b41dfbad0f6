package providerhealth

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// maxDetailKey is the maximum length in bytes of a key in a backend's details.
const maxDetailKey = 64

// reasonForm matches a valid condition reason. It is stricter than Kubernetes, which also allows
// some rarely used punctuation.
var reasonForm = regexp.MustCompile(`^[A-Z][A-Za-z0-9]{0,63}$`)

// cleaned sanitizes statuses for publishing. It sorts them, keeps one per backend, redacts secrets
// and enforces the API's size limits. Checkers should already respect those limits, but a Checker
// that does not must not make the API server reject the ProviderHealth.
func cleaned(statuses []provider.TargetStatus, secrets *message.Secrets) []provider.TargetStatus {
	// Truncate to four times the limit before cleaning, so that little time is spent on text that
	// is discarded anyway.
	show := func(s string, limit int) string { return cut(message.Clean(cut(secrets.Hide(s), 4*limit)), limit) }
	plain := func(s string, limit int) string {
		return cut(strings.Join(strings.Fields(strings.ToValidUTF8(cut(secrets.Hide(s), 4*limit), "\uFFFD")), " "),
			limit)
	}

	out := make([]provider.TargetStatus, 0, len(statuses))
	for _, s := range statuses {
		// Do not use message.Clean, which removes anything that looks like an ID. A backend's name
		// may be an ID, and the provider's circuit breaker looks the backend up by that name.
		s.Target = plain(s.Target, v1alpha1.MaxTargetName)
		if s.Target == "" {
			s.Target = "unnamed"
		}
		s.Message = show(s.Message, v1alpha1.MaxTargetMessage)

		switch {
		case s.Ready:
			s.Reason = provider.CheckReachable
		case !reasonForm.MatchString(s.Reason) || s.Reason == provider.CheckReachable:
			s.Reason = provider.CheckAPIError
		}

		s.Latency = max(s.Latency, 0)
		s.Details = cleanedDetails(s.Details, plain, show)
		out = append(out, s)
	}

	slices.SortStableFunc(out, func(a, b provider.TargetStatus) int {
		return cmp.Or(strings.Compare(a.Target, b.Target), compareReady(a, b))
	})
	// If two statuses have the same name, keep the status that is not ready, which sorts first.
	return slices.CompactFunc(out, func(a, b provider.TargetStatus) bool { return a.Target == b.Target })
}

func compareReady(a, b provider.TargetStatus) int {
	switch {
	case a.Ready == b.Ready:
		return 0
	case a.Ready:
		return 1
	}
	return -1
}

func cleanedDetails(details map[string]string, plain, show func(string, int) string) map[string]string {
	if len(details) == 0 {
		return nil
	}

	out := make(map[string]string, len(details))
	for _, key := range slices.Sorted(maps.Keys(details)) {
		if len(out) == v1alpha1.MaxTargetDetails {
			break
		}
		if k := plain(key, maxDetailKey); k != "" {
			out[k] = show(details[key], v1alpha1.MaxTargetDetail)
		}
	}
	return out
}

// cut truncates s to at most limit bytes, including a trailing ellipsis, without splitting a rune.
func cut(s string, limit int) string {
	const elided = "…"
	if len(s) <= limit {
		return s
	}

	end := limit - len(elided)
	for end > 0 && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + elided
}
