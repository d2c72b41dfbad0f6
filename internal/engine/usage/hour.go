package usage

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// maxShares limits how many pairs of a site and a proxy group have their requests counted in one
// hour. The hourly costs of further pairs go to gatewayapi.Other.
const maxShares = 200_000

// hour holds the usage of an hour that is still being counted.
type hour struct {
	start  time.Time
	sites  sheet
	groups sheet
	// pairs has the keys of pairKey.
	pairs sheet
	// rent is the cost that each proxy group's hourly prices have accrued so far in this hour.
	rent  map[string]money.Amount
	tills map[string]money.Till
}

// share counts the requests for a site that went through one proxy group.
type share struct {
	group    string
	requests int64
}

// shares holds a site's request counts, sorted by proxy group. It is a slice because a map for each
// site would take several times the memory.
type shares []share

func (s shares) find(group string) (int, bool) {
	return slices.BinarySearchFunc(s, group, func(s share, group string) int { return strings.Compare(s.group, group) })
}

func (s *shares) add(group string, requests int64) {
	i, found := s.find(group)
	if !found {
		*s = slices.Insert(*s, i, share{group: group})
	}
	(*s)[i].requests = plus((*s)[i].requests, requests)
}

// pairKey returns the key of a site's usage through one group. A site's name has no space.
func pairKey(site, group string) string { return nameOrOther(site + " " + group) }

func newHour(at time.Time) *hour {
	return &hour{start: at.Truncate(time.Hour), rent: map[string]money.Amount{}, tills: map[string]money.Till{}}
}

func (h *hour) end() time.Time { return h.start.Add(time.Hour) }

func (h *hour) add(principal, site, group string, f *Figures) {
	h.groups.add(principal, group, f)
	h.pairs.add(principal, pairKey(site, group), f)
	r := h.sites.add(principal, site, f)
	if f.Connections <= 0 {
		return
	}

	_, known := r.via.find(group)
	switch {
	case known:
	case h.rent[group] == 0 && !h.sites.shares.HasRoom(principal, maxShares/2, true):
		return // the remaining room is for groups with an hourly price, although this one may still get one
	case h.sites.shares.HasRoom(principal, maxShares, true):
		h.sites.shares.Add(principal, 1)
	default:
		r = h.sites.add(principal, gatewayapi.Other, &Figures{})
	}
	r.via.add(group, f.Connections)
}

// settled returns a copy of the hour's usage series, in which each proxy group's hourly cost is
// divided among the requests that went through the group. The result is in no order, and one series
// can be split over several of its elements.
func (h *hour) settled() map[By][]line {
	requests := h.requestsByGroup()
	tills := map[string]money.Till{}
	sites := make([]line, 0, h.sites.weight+len(h.sites.pages))
	groups, pairs := h.groups.lines(), h.pairs.lines()

	// The order of iteration decides which series gets the remainder (billionths of the currency
	// unit) from dividing a cost, so it must not change from one call to the next.
	for _, principal := range slices.Sorted(maps.Keys(h.sites.pages)) {
		rows := h.sites.pages[principal].rows
		paid := map[string]money.Amount{}
		for _, site := range slices.Sorted(maps.Keys(rows)) {
			l := line{principal, site, rows[site].Figures}
			for _, s := range rows[site].via {
				till := tills[s.group]
				cost := till.Share(h.rent[s.group], s.requests, requests[s.group])
				tills[s.group] = till
				l.HourlyCost = l.HourlyCost.Plus(cost)
				paid[s.group] = paid[s.group].Plus(cost)
				if cost > 0 {
					pairs = append(pairs, line{principal, pairKey(site, s.group), Figures{HourlyCost: cost}})
				}
			}
			sites = append(sites, l)
		}

		for group, cost := range paid {
			groups = append(groups, line{principal, group, Figures{HourlyCost: cost}})
		}
	}

	for group, rent := range h.rent {
		if requests[group] == 0 {
			sites = append(sites, line{Idle, Idle, Figures{HourlyCost: rent}})
			groups = append(groups, line{Idle, group, Figures{HourlyCost: rent}})
		}
	}
	return map[By][]line{BySite: sites, ByGroup: groups, byPair: pairs}
}

func (h *hour) requestsByGroup() map[string]int64 {
	requests := map[string]int64{}
	for _, p := range h.sites.pages {
		for _, r := range p.rows {
			for _, s := range r.via {
				requests[s.group] = plus(requests[s.group], s.requests)
			}
		}
	}
	return requests
}
