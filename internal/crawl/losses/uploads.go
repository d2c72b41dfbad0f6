package losses

import (
	"maps"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// maxUploadHosts bounds the hosts that have got only uploads. A run with more of them crawls
	// with such requests, so further hosts count as crawled.
	maxUploadHosts = 100
	// A host that has got only uploads counts as crawled once its responses exceed responseFactor
	// times the uploads by responseRoom bytes, as those of an API for searches do. A store responds
	// with a receipt, or at most with the item.
	responseFactor, responseRoom = 2, 64 << 10
)

// IsUpload reports whether the request may store something. A browser's calls and trackers are no
// uploads.
func (o *Outcome) IsUpload() bool {
	return o.Role == Document && (o.Method == http.MethodPut || o.Method == http.MethodPost || o.Method == http.MethodPatch)
}

// hosts tells the hosts that a run crawls from those in which it stores its results.
type hosts struct {
	// crawled has the hashes of up to maxHosts hosts.
	crawled map[uint64]struct{}
	// surplus has the hosts that have got only uploads, each with the bytes by which its responses
	// exceed responseFactor times the uploads.
	surplus map[string]int64
}

// add takes an outcome, and the hash of its host.
func (h *hosts) add(o *Outcome, key uint64) {
	_, isCrawled := h.crawled[key]
	surplus, isKnown := h.surplus[o.Host]
	surplus += o.Received - responseFactor*o.Sent
	switch {
	case isCrawled, gatewayapi.IsRefusal(o.Error), o.Error == gatewayapi.CodeDestinationProhibited:
	case o.Method == http.MethodGet && o.Error == "":
		h.markCrawled(o.Host, key)
	case !o.IsUpload():
	case surplus > responseRoom, !isKnown && len(h.surplus) == maxUploadHosts:
		h.markCrawled(o.Host, key)
	default:
		h.surplus[o.Host] = surplus
	}
}

func (h *hosts) markCrawled(host string, key uint64) {
	delete(h.surplus, host)
	if len(h.crawled) < maxHosts {
		h.crawled[key] = struct{}{}
	}
}

// IsCrawled reports whether host has responded to a GET, or has sent much more than it has got.
func (l *Ledger) IsCrawled(host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, isCrawled := l.hosts.crawled[l.keyOfHost(host)]
	return isCrawled
}

// UploadHosts returns the sorted hosts that have got uploads, and have not been crawled.
func (l *Ledger) UploadHosts() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.hosts.surplus))
}
