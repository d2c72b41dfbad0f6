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

// needsSession is the clause for the finding needs_session. It has no semicolon, because semicolons separate clauses.
const needsSession = "a browser's cookie has gone through several exits, which fails if the site ties cookies to an address, " +
	"so use --session (or session=ID in the user name)"

func isNeedsSession(f client.SiteFinding) bool {
	return f.Conclusion == string(gatewayapi.NeedsSession)
}

// NeedsSession returns one line for all findings with that conclusion, which names the host of the oldest. It is empty if there is none.
func NeedsSession(findings []client.SiteFinding) string {
	found := slices.DeleteFunc(slices.Clone(findings), func(f client.SiteFinding) bool { return !isNeedsSession(f) })
	if len(found) == 0 {
		return ""
	}
	oldest := slices.MaxFunc(found, func(a, b client.SiteFinding) int { return cmp.Compare(a.Seconds, b.Seconds) })
	return oldest.Target + ": " + needsSession
}

// SessionMoves returns a clause that counts the moves of sessions, the most frequent cause first. It is empty if there were none.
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
	return fmt.Sprintf("sessions have moved to another exit %.0f times (%s), which can end their logins", total, strings.Join(counts, ", "))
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
	if slices.ContainsFunc(row.Findings, isNeedsSession) {
		return join(needsSession, moves)
	}
	return moves
}
