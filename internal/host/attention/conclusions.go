package attention

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// repeatAfter is how often a conclusion is logged while it lasts. The later entries have the rate
// at which a crawl has settled.
const repeatAfter = 15 * time.Minute

type conclusion struct{ site, kind string }

// Conclusions remembers which conclusions about sites have been logged lately. The zero value is ready.
type Conclusions struct{ logged map[conclusion]time.Time }

// Update returns an event for each site with a conclusion that is due.
func (c *Conclusions) Update(now time.Time, sites []diagnosis.Site) (events []Event) {
	if c.logged == nil {
		c.logged = map[conclusion]time.Time{}
	}
	maps.DeleteFunc(c.logged, func(_ conclusion, at time.Time) bool { return now.Sub(at) >= repeatAfter })

	for _, site := range sites {
		due := false
		for _, kind := range site.Conclusions {
			_, logged := c.logged[conclusion{site.Name(), kind}]
			due = due || !logged
		}

		if !due {
			continue
		}

		for _, kind := range site.Conclusions {
			c.logged[conclusion{site.Name(), kind}] = now
		}
		events = append(events, Event{At: now, Host: site.Host, Text: site.Sentence()})
	}
	return events
}
