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
	// fullWeight is the total weight of series (see bytesPerWeight) above which a sheet is trimmed.
	fullWeight = 16_000
	// trimmedWeight is the total weight of series to which a full sheet is trimmed. It is well
	// below fullWeight, so that trimming is rare.
	trimmedWeight = 12_000
	// bytesPerWeight makes long keys count for more against a sheet's limit, so that long names cannot
	// multiply the memory. A series weighs 1, and 1 more for every bytesPerWeight bytes of its key.
	bytesPerWeight = 48
)

// line is one series: the figures of a principal for a site or a group.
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
	// shares counts the entries in the via fields of all rows, by principal. It leaves out the
	// entries that were added to gatewayapi.Other when rows were merged into it.
	shares fair.Counts
}

// page holds the series of one principal within a sheet.
type page struct {
	rows map[string]*row
	// weight is the sum of weightOf over the keys of the rows, not counting gatewayapi.Other.
	weight int
	// floor is the highest rank of any row that has been merged into gatewayapi.Other. A new row's rank
	// starts from floor, as in the Space-Saving algorithm, because its key may have been merged before.
	// Otherwise a site that grows slowly would never displace the many sites that were visited once.
	floor int64
}

type row struct {
	Figures
	headStart int64
	// via counts the row's requests by proxy group. It is used only for the sites of the current hour.
	via shares
}

func (r *row) rank() int64 { return plus(r.headStart, r.size()) }

func weightOf(key string) int {
	if key == gatewayapi.Other {
		return 0
	}
	return 1 + len(key)/bytesPerWeight
}

// add adds f to a series and returns the row of that series. The row is valid until add is next
// called with a key other than gatewayapi.Other.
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

// trim shrinks the sheet by giving each principal an equal part of trimmedWeight. What one
// principal does not need goes to the others.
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

// trim merges the lowest-ranked rows into gatewayapi.Other until the page weighs at most weight. It
// returns how many via entries the merged rows had.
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
