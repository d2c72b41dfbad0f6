package pagewatch

import (
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// sample is an earlier page of a host, kept for a later check. It does not change, and shares no
// memory with the request and response heads that it was taken from, which contain secrets.
type sample struct {
	// request is the request with which a check fetches the page again. It has the header fields of
	// the original request, because one URL can give JSON to a script and an app's shell to a
	// browser. Its path is the Site's controlPath if there is one, and is empty if the page must
	// not be fetched again.
	request message.Request
	// use says whether a check for a block page may fetch this sample page again.
	use ownership.Refetch
	// ownExit says that a check for a block page may fetch this sample page only through the exit
	// in the field exit.
	ownExit bool
	exit    exit
	// response has only the fields that say how body is encoded.
	response message.Head
	body     []byte
}

// exit names a proxy and, if the proxy is a rotating vendor, the ID of one of its exits.
type exit struct {
	proxy string
	id    *exits.Affinity
}

func exitOf(req *pipeline.Request) exit {
	return exit{req.LastTry.Proxy().Name, req.LastTry.Ref().Affinity(req.Record.Arrived)}
}

// bodyOf returns the beginning of the body, if that has arrived. It does not block.
func bodyOf(req *pipeline.Request, resp *message.Response) []byte {
	if req.Received == 0 {
		return nil
	}
	body := resp.Body.Peek(site.BodyLimit, 0).Content
	return body[:min(len(body), site.BodyLimit)]
}

func sampleOf(req *pipeline.Request, resp *message.Response) *sample {
	to := req.Destination
	to.Host = strings.Clone(to.Host)
	to.Address = strings.Clone(to.Address)
	taken := &sample{
		request: message.Request{
			Head:  message.Head{Method: http.MethodGet, Fields: copyFields(req.Fields, isResent)},
			Style: req.Style, Destination: to, Authority: strings.Clone(req.Authority), Client: message.NoClient{},
		},
		use:     req.Traits.Refetch(),
		ownExit: req.BelongsToExit(),
		exit:    exitOf(req),
		response: message.Head{
			Fields: copyFields(resp.Fields, func(f message.Field) bool { return f.Is("Content-Encoding") }),
		},
		body: slices.Clone(bodyOf(req, resp)),
	}

	switch stated := req.LastTry.Site().ControlPath(); {
	case stated != "": // By setting controlPath, the user has said that this page works for every exit.
		taken.use = ownership.AsSent
		taken.ownExit = false
		taken.setPath(stated)
	case taken.use.IsRoutine():
		taken.setPath(strings.Clone(req.Path))
	}
	return taken
}

func (s *sample) setPath(path string) {
	s.request.Path = path
	s.request.Target = "http://" + s.request.Authority + path
}

// hadLogin reports whether cookies or credentials were removed from the request.
func (s *sample) hadLogin() bool { return s.use == ownership.WithoutLogin }

// mayFetchThrough reports whether a check for a block page may fetch the sample page s again
// through the exit e.
func (s *sample) mayFetchThrough(e exit) bool {
	return s.use.IsRoutine() && (!s.ownExit || s.exit.id.SharesExit(e.id))
}

// isResent reports whether a check sends the header field f of the original request again.
func isResent(f message.Field) bool {
	if ownership.IsPersonal(f) {
		return false
	}
	return f.Kind == message.Host || f.Kind == message.Connection || f.Kind == message.EndToEnd
}

func copyFields(fields []message.Field, wanted func(message.Field) bool) (copied []message.Field) {
	for _, f := range fields {
		if wanted(f) {
			copied = append(copied, message.Field{
				Line:  strings.Clone(f.Line),
				Name:  strings.Clone(f.Name),
				Value: strings.Clone(f.Value),
				Kind:  f.Kind,
			})
		}
	}
	return copied
}

// size estimates the memory of s in bytes.
func (s *sample) size() int {
	const fixed, perField = 1 << 10, 64
	size := fixed + len(s.body) + 2*len(s.request.Target)
	for _, f := range slices.Concat(s.request.Fields, s.response.Fields) {
		size += perField + len(f.Line) + len(f.Name) + len(f.Value)
	}

	if mirror := s.request.Mirror; mirror != nil {
		size += len(mirror.Hello)
	}
	return size
}
