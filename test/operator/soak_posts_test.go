package operator

import (
	"errors"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// The Site lists the path repeatablePosts as repeatable, but not the path singlePosts.
	repeatablePosts, singlePosts = "/search", "/order"
	// For one in abortEvery POSTs, the site reads the body and sends no response. A faulty gateway
	// would then repeat a POST that is not repeatable.
	abortEvery = 25
	// killNotice is how long after the kill of a proxy a gateway may still send a request into a
	// connection through it.
	killNotice = time.Second
)

// soakPosts checks the POSTs that reach a site, which bans exits as a soakSite does.
type soakPosts struct {
	*soak
	bans *soakSite
	// arrived has the path of each POST, of which there are a dozen a second. rejected has the
	// paths of the non-repeatable POSTs that got no page, until their client checks them.
	arrived, rejected sync.Map
}

// bodyOf returns up to 130 kB, so that some bodies exceed the buffers of the gateway and the first
// window of HTTP/2.
func bodyOf(path string) string {
	return strings.Repeat(path, 10<<(crc32.ChecksumIEEE([]byte(path))%10))
}

func (p *soakPosts) admit(exit string, r *http.Request) bool {
	if r.Method != http.MethodPost {
		return p.bans.admit(exit, r)
	}

	path := r.URL.Path
	single := strings.HasPrefix(path, singlePosts)
	_, again := p.arrived.LoadOrStore(path, true)
	switch {
	case again && single:
		p.count("single_posts_repeated", 1)
		p.note("%s has reached the site again, through %s", path, exit)
	case again:
		p.count("repeatable_posts_repeated", 1)
	}

	body, err := io.ReadAll(r.Body)
	if err != nil { // A killed process has cut off the body.
		panic(http.ErrAbortHandler)
	}
	if string(body) != bodyOf(path) {
		p.count("wrong_post_bodies", 1)
		p.note("%s has arrived with the wrong body, of %d bytes instead of %d", path, len(body), len(bodyOf(path)))
	}

	aborts := !again && crc32.ChecksumIEEE(body)%abortEvery == 0
	admitted := !aborts && p.bans.admit(exit, r)
	if single && !admitted {
		p.rejected.Store(path, true)
	}
	if aborts {
		panic(http.ErrAbortHandler)
	}
	return admitted
}

// expects reports whether a non-repeatable POST was bound to fail, because the site rejected it or
// a process on its path was killed.
func (p *soakPosts) expects(r *inspectedRequest) bool {
	_, rejected := p.rejected.LoadAndDelete(r.path)
	killed := p.lastProxyKill.Load()
	switch {
	case r.err == nil || errors.Is(r.err, errWrongPage):
		return false
	case rejected:
		p.count("single_posts_rejected", 1)
	case r.lostGateway || killed != nil && r.sent.Before(killed.Add(killNotice)):
		p.count("single_posts_cut_off", 1)
	default:
		return false
	}
	return true
}

func (s *soak) checkPosts() {
	s.wantSome("repeatable_posts_repeated", "single_posts_rejected")
	s.print("single_posts_cut_off", s.counts["single_posts_cut_off"])
	s.atMost("single_posts_repeated", s.counts["single_posts_repeated"], 0)
	s.atMost("wrong_post_bodies", s.counts["wrong_post_bodies"], 0)
}
