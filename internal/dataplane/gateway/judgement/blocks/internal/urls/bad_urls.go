package urls

import (
	"hash/maphash"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxBadURLs bounds the URLs that a site remembers as given up.
const maxBadURLs = 64

// badURLs has the URLs that kept failing through exits that work.
type badURLs struct {
	recent []badURL
	// inVain counts the bad URLs of each principal and kind of rejection, since a retry last helped
	// against that kind.
	inVain map[principalSign]int
}

type principalSign struct {
	principal string
	sign      site.Sign
}

func principalSignOf(r Request, sign site.Sign) principalSign {
	return principalSign{r.Principal, sign}
}

type badURL struct {
	principal string
	hash      uint64
	login     uint64
	sign      site.Sign
}

func badURLOf(r Request, sign site.Sign) badURL {
	hash := r.hash() + maphash.String(seed, r.Host)
	return badURL{principal: r.Principal, hash: hash, login: r.Login, sign: sign}
}

// WasGivenUp reports whether a client has recently got that kind of rejection for r, after all its
// tries.
func (m *Memory) WasGivenUp(r Request, sign site.Sign) bool { return m.bad.has(r, sign) }

// RetriedInVain counts the URLs of r's principal that were given up with that kind of rejection
// since a retry last helped.
func (m *Memory) RetriedInVain(r Request, sign site.Sign) int {
	return m.bad.inVain[principalSignOf(r, sign)]
}

// RetryHelped takes a request that has succeeded after it had got that kind of rejection.
func (m *Memory) RetryHelped(r Request, sign site.Sign) {
	delete(m.bad.inVain, principalSignOf(r, sign))
}

func (b *badURLs) has(r Request, sign site.Sign) bool {
	return slices.Contains(b.recent, badURLOf(r, sign))
}

func (b *badURLs) add(r Request, sign site.Sign) {
	if b.has(r, sign) {
		return
	}

	b.recent = keepLast(append(b.recent, badURLOf(r, sign)), maxBadURLs)
	if b.inVain == nil {
		b.inVain = map[principalSign]int{}
	}
	b.inVain[principalSignOf(r, sign)]++
}

// served forgets a URL that works after all.
func (b *badURLs) served(r Request) {
	if len(b.recent) == 0 {
		return
	}

	served := badURLOf(r, site.Sign{})
	b.recent = slices.DeleteFunc(b.recent, func(bad badURL) bool {
		if bad.hash == served.hash {
			delete(b.inVain, principalSign{bad.principal, bad.sign})
		}
		return bad.hash == served.hash
	})
}
