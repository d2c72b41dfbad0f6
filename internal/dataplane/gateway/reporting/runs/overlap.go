package runs

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

// maxOvertakers bounds how many requests for the same URL an open request remembers as having
// succeeded meanwhile.
const maxOvertakers = 64

// overlaps has the open requests of a run by their method and URL. A client that has timed out can
// get the page with its retry before the gateway notices that the client has left the first
// request. The late failure of the first request is then no loss.
type overlaps map[resource][]*overlap

type resource struct {
	method string
	url    string
}

// overlap is the record of one request that has not ended. It notes which identical requests
// succeed meanwhile.
type overlap struct {
	// overtakers has the latest requests for the same resource that have succeeded while this request
	// was open.
	overtakers []overtaker
}

type overtaker struct {
	body losses.Body
	part losses.Part
}

func (all overlaps) begin(o *losses.Outcome, own *overlap) {
	key := resource{o.Method, o.URL}
	all[key] = append(all[key], own)
}

// end removes a request that has ended from the open requests. If the request has failed, end sets
// o.Overtaken to whether an identical request has succeeded meanwhile.
func (all overlaps) end(o *losses.Outcome, own *overlap) {
	key := resource{o.Method, o.URL}
	others := slices.DeleteFunc(all[key], func(open *overlap) bool { return open == own })
	if len(others) == 0 {
		delete(all, key)
	} else {
		all[key] = others
	}

	if o.HasFailed() {
		o.Overtaken = slices.ContainsFunc(own.overtakers, func(by overtaker) bool {
			return by.body == o.Body && by.part.Replaces(o.Part())
		})
		return
	}

	for _, other := range others {
		if len(other.overtakers) == maxOvertakers {
			other.overtakers = slices.Delete(other.overtakers, 0, 1)
		}
		other.overtakers = append(other.overtakers, overtaker{o.Body, o.Part()})
	}
}
