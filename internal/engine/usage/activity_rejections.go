package usage

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// maxSignBytes limits the length of a Rejection's Sign. It is enough for an HTTP status, or for the
// name of a challenge or a rule.
const maxSignBytes = 64

// Rejection counts the tries and the gateway's own test requests that ended abnormally in the same way.
// Sign says how, for example with an HTTP status, the name of a challenge or a rule, or "timeout".
type Rejection struct {
	Sign  string
	Tries int64
}

// Rejections counts the tries that did not end normally, by the sign of how they ended (such as an
// HTTP status or a timeout), with the most frequent sign first. Beyond gatewayapi.MaxRejections
// signs, the rarest count as gatewayapi.Other. The slice is never modified once it is built, so
// copies of the traffic counters can share it.
type Rejections []Rejection

// RejectionsOf converts a gateway's reported counts of the tries that did not end normally.
func RejectionsOf(bySign map[string]int64) (all Rejections) {
	for sign, tries := range bySign {
		if sign == "" || len(sign) > maxSignBytes {
			sign = gatewayapi.Other
		}
		if tries > 0 {
			all = all.plus(Rejections{{sign, tries}})
		}
	}
	return all
}

func (r Rejections) plus(more Rejections) Rejections {
	if len(more) == 0 {
		return r
	}

	sum := slices.Clone(r)
	for _, rejection := range more {
		sum = sum.count(rejection)
	}
	slices.SortFunc(sum, func(a, b Rejection) int {
		return cmp.Or(cmp.Compare(b.Tries, a.Tries), cmp.Compare(a.Sign, b.Sign))
	})

	named := 0
	kept := sum[:0]
	var rest int64
	for _, rejection := range sum {
		if rejection.Sign == gatewayapi.Other || named == gatewayapi.MaxRejections {
			rest = plus(rest, rejection.Tries)
			continue
		}
		named++
		kept = append(kept, rejection)
	}

	if rest > 0 {
		kept = append(kept, Rejection{gatewayapi.Other, rest})
	}
	return kept
}

// count adds the number of tries in more to the entry of r that has the same Sign (such as an HTTP
// status), or appends more as a new entry. It modifies r in place.
func (r Rejections) count(more Rejection) Rejections {
	i := slices.IndexFunc(r, func(known Rejection) bool { return known.Sign == more.Sign })
	if i < 0 {
		return append(r, more)
	}
	r[i].Tries = plus(r[i].Tries, more.Tries)
	return r
}
