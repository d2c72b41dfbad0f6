package retry

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// methodQuery is the HTTP method QUERY, which is safe like GET but has a body.
const methodQuery = "QUERY"

func repeatOf(req *message.Request) Repeat {
	switch {
	case !req.Repeatable():
		return Never
	case req.Length != 0:
		return IfUnanswered
	}
	return Always
}

// prepareQuery decides whether an inspected POST or QUERY may be sent again after the try t. This
// is decided for each try, because a Site's settings apply only to the exits of its namespace. It
// returns an error if the client has sent a malformed body.
func (r *run) prepareQuery(t *exits.Try) error {
	req := r.req.Request
	mayBeQuery := req.Method == http.MethodPost || req.Method == methodQuery
	if !r.state.inspected() || !mayBeQuery {
		return nil
	}

	r.state.Repeat = Never
	mayHaveEffect := req.Method == http.MethodPost && !t.Site().RepeatsPost(req.Path)
	if r.state.BestEffort || r.state.Binding == Pinned || mayHaveEffect {
		return nil
	}

	if r.held == 0 {
		var err error
		if r.held, err = r.o.Bodies.Buffer(r.req.From.Principal, req); err != nil {
			return err
		}
	}

	if req.IsWhole() {
		r.state.Repeat = Always
	}
	return nil
}

func (r *run) releaseBody() { r.o.Bodies.Release(r.req.From.Principal, r.held) }
