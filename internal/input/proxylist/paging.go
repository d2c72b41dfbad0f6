package proxylist

import (
	"strconv"
	"strings"
)

// paging is what a JSON page says about the other pages.
type paging struct {
	// present says that the page has a field for the next page, even if it is null.
	present bool
	next    string
	// more says that another page exists, whether or not there is a link to it.
	more               bool
	total, page, pages int
}

func (p *paging) read(envelope value) {
	for name, v := range envelope.children() {
		switch name = fold(name); name {
		case "meta", "links", "paging", "pagination", "pageinfo":
			for name, v := range v.children() {
				p.set(fold(name), v)
			}
		default:
			p.set(name, v)
		}
	}
}

func (p *paging) set(name string, v value) {
	if kind := v.raw.Kind(); kind == '[' || kind == '{' && name != "next" {
		return
	}

	text := trim(v.text())
	number, _ := strconv.Atoi(text) // 0 says nothing
	switch name {
	case "next", "nexturl", "nextlink", "nextpage", "nextpageurl", "nextcursor",
		"nexttoken", "nextpagetoken", "hasmore", "hasnext", "hasnextpage":
		p.present = true
		kind := v.raw.Kind()
		p.more = p.more || kind == 't' || kind == '{' || text != "" && text != "0" && text != "false"
		if strings.Contains(text, "://") || strings.IndexAny(text, "/?") == 0 &&
			!strings.HasSuffix(name, "cursor") && !strings.HasSuffix(name, "token") {
			p.next = text
		}
	case "count", "total", "totalcount", "totalitems", "totalresults":
		p.total = max(p.total, number)
	case "page", "currentpage":
		p.page = number
	case "pages", "totalpages", "lastpage", "pagecount":
		p.pages = number
	}
}

// hasMore reports whether another page exists, whether or not there is a link to it.
func (p *paging) hasMore() bool { return p.more || 0 < p.page && p.page < p.pages }
