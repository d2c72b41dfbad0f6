package pagewatch

import (
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

const (
	// comparedPages is how many of the latest URLs without their expected texts are compared.
	comparedPages = 8
	// pagesWithControl is how many of them are enough if a page that had the texts has lost them.
	pagesWithControl = 2
	// pagesWithoutControl is how many are needed otherwise.
	pagesWithoutControl = 4
	// responsesOfOneExit is after how many responses through one exit the crawl seems to have no
	// other. It is more than a request and its control requests.
	responsesOfOneExit = 5
)

// absence describes a run of responses that have lacked their expected texts. A blocked crawl gets one
// page for all URLs, while a site that has changed its markup still sends a different page for each.
type absence struct {
	// rule names the text that the last response has lacked.
	rule      string
	since     time.Time
	responses int
	// exit is that of the first response.
	exit exits.Ref
	// hasOtherExits says that a response has come through another exit.
	hasOtherExits bool
	// hasControl says that a page which had the texts has lacked them in a control request.
	hasControl bool
	// pages has the latest responses, with one for each URL.
	pages []lackingPage
	// lack is nil until the responses have been found to be real pages.
	lack *lack
}

// lackingPage has the hashes of a response's URL and of its text.
type lackingPage struct{ url, text uint64 }

func (a *absence) add(r *control.Response, p *page, now time.Time) {
	if a.responses == 0 {
		a.since, a.exit = now, r.Try.Ref()
	}
	a.rule = r.Checked.Rule
	a.responses++
	a.hasOtherExits = a.hasOtherExits || a.exit != r.Try.Ref()
	a.hasControl = a.hasControl || r.IsControl

	path := r.Request.Path
	if r.IsControl { // Its query has a random parameter.
		path, _, _ = strings.Cut(path, "?")
	}
	latest := lackingPage{url: hash(path), text: p.text}
	if r.Request.Length == 0 { // The URL does not identify a request with a body.
		a.pages = slices.DeleteFunc(a.pages, func(earlier lackingPage) bool { return earlier.url == latest.url })
	}
	a.pages = append(a.pages[max(len(a.pages)+1-comparedPages, 0):], latest)
}

// showsRealPages reports whether every exit that was tried gets pages that differ from each other. A
// quarter of them may be repetitions.
func (a *absence) showsRealPages() bool {
	needed := pagesWithoutControl
	if a.hasControl {
		needed = pagesWithControl
	}

	different := map[uint64]bool{}
	for _, p := range a.pages {
		different[p.text] = true
	}
	coversExits := a.hasOtherExits || a.responses >= responsesOfOneExit
	return coversExits && len(different) >= needed && 4*len(different) >= 3*len(a.pages)
}
