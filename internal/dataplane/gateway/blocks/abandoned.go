package blocks

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// abandoned follows a request whose client has left before a retry could show that its URL works. If pauses outlast the clients' timeout,
// every rejected request ends so, and no rate would be learned or lowered. So a rejection counts without that proof if only a limit is likely.
func (o *observation) abandoned(rejections []*RejectedTry) {
	for _, r := range rejections {
		isKnownLimit := o.knows(meansLimit, r.Sign)
		switch {
		case r.episode == nil, r.episode.unserved: // the exit may be unusable
		case r.blamed, r.isSuspect(), o.knows(meansBadURL, r.Sign): // the URL may be the cause
		case !isKnownLimit && r.Login != 0: // the limit may be on the login
		case isKnownLimit, r.Sign.Outcome == site.Limited:
			r.episode.prove(r.Sign)
			o.learnFrom(r.episode)
		}
	}
}
