package gateway

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// codeClientLeft ends the story of a request whose client gave up while it waited.
const codeClientLeft = "client_left"

// story is what has happened to a request, for the list of recent ones. It begins with the first Dial.
type story struct {
	arrived      time.Time
	method, path string
	// episodes are the last tries, and omitted counts those before them. first saves an allocation for most requests.
	episodes []episode
	first    [1]episode
	omitted  int
	// ending is what the client has got.
	ending gatewayapi.Ending
}

// episode is one try that has ended or got a response.
type episode struct {
	spec *spec
	exit string
	gatewayapi.Ending
	verdict blocks.Verdict
}

func (s *story) begin(d forwardproxy.Destination, now time.Time) {
	s.arrived = now
	s.episodes = s.first[:0]
	s.method = http.MethodConnect
	if d.Tunnel {
		return
	}
	s.method = d.Request.Method
	s.path = d.Path[:min(len(d.Path), gatewayapi.MaxRecentPath)]
	if i := strings.IndexAny(s.path, "?#;"); i >= 0 { // some servers put a session ID after a semicolon
		s.path = s.path[:i]
	}
}

// add notes how t has ended. The client gets the same unless something else follows.
func (s *story) add(t *try, e gatewayapi.Ending) {
	if len(s.episodes) == gatewayapi.MaxRecentTries {
		s.episodes = slices.Delete(s.episodes, 0, 1)
		s.omitted++
	}
	added := episode{spec: t.spec, Ending: e}
	if t.exit != nil {
		added.exit = t.exit.Name
	}
	s.episodes = append(s.episodes, added)
	s.ending = e
}

// conclude notes what the response to the last try has turned out to mean.
func (s *story) conclude(v blocks.Verdict) { s.episodes[len(s.episodes)-1].verdict = v }

func failedWith(f *failure) gatewayapi.Ending {
	return gatewayapi.Ending{Result: gatewayapi.Failed, Status: f.Status, Error: f.Code}
}

// ending describes the response with that status, which has the page's verdict.
func (p *page) ending(status int) gatewayapi.Ending {
	return gatewayapi.Ending{Result: gatewayapi.Outcome(p.verdict.Result), Status: status, Rule: p.verdict.Rule}
}
