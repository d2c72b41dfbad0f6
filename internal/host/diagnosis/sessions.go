package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func advisesSession(f client.SiteFinding) bool {
	return gatewayapi.Conclusion(f.Conclusion).AdvisesSession()
}

// NeedsSession returns one line for all findings that advise a session, which names the host of the
// oldest. It is empty if there is none.
func NeedsSession(findings []client.SiteFinding) string {
	found := slices.DeleteFunc(slices.Clone(findings), func(f client.SiteFinding) bool { return !advisesSession(f) })
	if len(found) == 0 {
		return ""
	}
	oldest := slices.MaxFunc(found, func(a, b client.SiteFinding) int { return cmp.Compare(a.Seconds, b.Seconds) })
	return oldest.Target + ": " + ownLine(oldest)
}

// SessionMoves returns a clause that counts the moves of sessions, the most frequent cause first.
// It is empty if there were none.
func SessionMoves(byCause map[string]int64) string {
	causes := slices.SortedFunc(maps.Keys(byCause), func(a, b string) int {
		return cmp.Or(cmp.Compare(byCause[b], byCause[a]), cmp.Compare(a, b))
	})
	var total float64 // Each count can be the largest int64.
	var counts []string
	for _, cause := range causes {
		total += float64(byCause[cause])
		counts = append(counts, fmt.Sprintf("%d %s", byCause[cause], cause))
	}

	switch total {
	case 0:
		return ""
	case 1:
		return "a session has moved to another exit (" + causes[0] + "), which can end its login"
	}
	return fmt.Sprintf("sessions have moved to another exit %.0f times (%s), which can end their logins",
		total, strings.Join(counts, ", "))
}

// Move describes the move of a session during one request. It is empty if the session has not moved.
func Move(cause string) string {
	if cause == "" {
		return ""
	}
	return "moved to another exit (" + cause + ")"
}

// sessions returns the clauses of a site's row about sessions.
func sessions(row *client.ActivityRow) string {
	moves := SessionMoves(row.SessionMoves)
	if i := slices.IndexFunc(row.Findings, advisesSession); i >= 0 {
		return join(ownLine(row.Findings[i]), moves)
	}
	return moves
}
