package blocks

import (
	"hash/maphash"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// maxBadURLs bounds the URLs that a site remembers as given back.
	maxBadURLs = 64
)

// badURLs is what the URLs have shown that kept failing through exits that work.
type badURLs struct {
	recent []badURL
	// inVain counts them, since a retry has last helped their principal against their sign.
	inVain map[principalSign]int
}

type principalSign struct {
	principal string
	sign      site.Sign
}

func (r *RejectedTry) principalSign() principalSign { return principalSign{r.Origin.Principal, r.Sign} }

type badURL struct {
	principal   string
	hash, login uint64
	sign        site.Sign
}

func badURLOf(r *Request, sign site.Sign) badURL {
	return badURL{principal: r.Origin.Principal, hash: r.hash() + maphash.String(urlSeed, r.Origin.Host), login: r.Login, sign: sign}
}

func (b *badURLs) add(r *RejectedTry) {
	if b.has(r) {
		return
	}
	b.recent = append(b.recent, badURLOf(&r.Request, r.Sign))
	b.recent = slices.Delete(b.recent, 0, max(len(b.recent)-maxBadURLs, 0))
	if b.inVain == nil {
		b.inVain = map[principalSign]int{}
	}
	b.inVain[r.principalSign()]++
}

func (b *badURLs) has(r *RejectedTry) bool {
	return slices.Contains(b.recent, badURLOf(&r.Request, r.Sign))
}

// served forgets a URL that works after all.
func (b *badURLs) served(r *Request) {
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
