package usage

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// fullWeight is the size above which a sheet of usage series merges its smallest series into
	// gatewayapi.Other. It is a total weight, in which a series with a short key counts 1 (see
	// bytesPerWeight).
	fullWeight = 16_000
	// trimmedWeight is the size to which a full sheet of usage series is trimmed, as a total weight in
	// which a series with a short key counts 1. It is well below fullWeight, so that trimming is rare.
	trimmedWeight = 12_000
	// bytesPerWeight makes long keys count for more against the size limit of a sheet of usage
	// series, so that long names cannot multiply the memory. A series weighs 1, and 1 more for
	// every bytesPerWeight bytes of its key.
	bytesPerWeight = 48
)

// line is one usage series: the counters and costs of one principal for one site or one proxy group.
type line struct {
	principal string
	key       string
	Figures
}

// sheet adds up a bounded number of usage series. When the sheet is full, the smallest series of
// the principals with the most series are merged into gatewayapi.Other. The zero value is empty.
type sheet struct {
	pages  map[string]*page
	weight int
	// shares counts, by principal, the pairs of a site and a proxy group that have a request count
	// (row.via). It leaves out the pairs that gatewayapi.Other gained when rows were merged into it.
	shares fair.Counts
}

// page holds the usage series of one principal within a sheet, the bounded table of all principals'
// series.
type page struct {
	rows map[string]*row
	// weight is how much the principal's rows count against the sheet's size limit: the sum of
	// weightOf over their keys, not counting gatewayapi.Other.
	weight int
	// floor is the highest rank (a measure of a row's traffic and cost) of any row that has been
	// merged into gatewayapi.Other. A new row's rank starts from floor, as in the Space-Saving
	// algorithm, because its key may have been merged before. Otherwise a site that grows slowly
	// would never displace the many sites that were visited once.
	floor int64
}

type row struct {
	Figures
	headStart int64
	// via counts the row's requests by the proxy group that they went through. It is used only in
	// the rows that hold a site's usage in the current hour.
	via shares
}

func (r *row) rank() int64 { return plus(r.headStart, r.size()) }

func weightOf(key string) int {
	if key == gatewayapi.Other {
		return 0
	}
	return 1 + len(key)/bytesPerWeight
}

// add adds f to the usage series of principal and key, and returns the row that holds that series.
// The row is valid until add is next called with a key other than gatewayapi.Other.
func (s *sheet) add(principal, key string, f *Figures) *row {
	p := s.page(principal)
	r := p.rows[key]
	if r == nil {
		weight := weightOf(key)
		if s.weight+weight > fullWeight {
			s.trim()
		}
		r = &row{headStart: p.floor}
		p.rows[strings.Clone(key)] = r // key can be a slice of a large string, which must not be retained
		p.weight += weight
		s.weight += weight
	}

	r.Add(f)
	return r
}

func (s *sheet) addLines(lines []line) {
	for i := range lines {
		s.add(lines[i].principal, lines[i].key, &lines[i].Figures)
	}
}

func (s *sheet) page(principal string) *page {
	if s.pages == nil {
		s.pages = map[string]*page{}
	}
	p := s.pages[principal]
	if p == nil {
		p = &page{rows: map[string]*row{gatewayapi.Other: {}}}
		s.pages[strings.Clone(principal)] = p
	}
	return p
}

// trim shrinks the sheet of usage series to trimmedWeight, of which each principal gets an equal
// part. What one principal does not need goes to the others.
func (s *sheet) trim() {
	principals := slices.SortedFunc(maps.Keys(s.pages), func(a, b string) int {
		return cmp.Compare(s.pages[a].weight, s.pages[b].weight)
	})
	s.weight = 0

	for i, principal := range principals {
		p := s.pages[principal]
		freed := p.trim((trimmedWeight - s.weight) / (len(principals) - i))
		s.shares.Add(principal, -freed)
		s.weight += p.weight
	}
}

// trim merges the principal's rows with the lowest rank (a measure of traffic and cost) into
// gatewayapi.Other, until the total weight of the rows (see weightOf) is at most weight. It returns
// how many request counts by proxy group (row.via) the merged rows had.
func (p *page) trim(weight int) (freed int) {
	if p.weight <= weight {
		return 0
	}

	type ranked struct {
		key  string
		rank int64
	}

	order := make([]ranked, 0, len(p.rows))
	for key, r := range p.rows {
		if key != gatewayapi.Other {
			order = append(order, ranked{key, r.rank()})
		}
	}

	slices.SortFunc(order, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), strings.Compare(a.key, b.key))
	})
	other := p.rows[gatewayapi.Other]
	for _, smallest := range order {
		if p.weight <= weight {
			break
		}

		r := p.rows[smallest.key]
		freed += len(r.via)
		other.Add(&r.Figures)
		for _, s := range r.via {
			other.via.add(s.group, s.requests)
		}
		delete(p.rows, smallest.key)
		p.weight -= weightOf(smallest.key)
		p.floor = max(p.floor, smallest.rank)
	}
	return freed
}

// lines returns a copy of the series that are not empty, in no order.
func (s *sheet) lines() []line {
	lines := make([]line, 0, s.weight+len(s.pages))
	for principal, p := range s.pages {
		for key, r := range p.rows {
			if r.Figures != (Figures{}) {
				lines = append(lines, line{principal, key, r.Figures})
			}
		}
	}
	return lines
}
