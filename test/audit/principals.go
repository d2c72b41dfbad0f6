package audit

import (
	"net/http"
	"slices"
)

// usualTries is how often the gateway tries a request by default if its site keeps failing it. Once a
// principal has had urlsToLoseThem URLs that always fail, its further requests may get fewer tries.
const usualTries, urlsToLoseThem = 3, 3

type account struct{ host, principal string }

// limitsStayWithTheirPrincipals finds the requests that the gateway has failed without sending
// them, although their site had rejected only the credentials of other principals.
func (c *crawl) limitsStayWithTheirPrincipals(breach report) {
	if !c.FlawlessProxies || c.Total+c.PerExit+c.CrawlDelay > 0 {
		return
	}

	rejected, limitsCredentials := map[account]bool{}, map[string]bool{}
	for _, v := range c.visits {
		if v.rejected {
			rejected[account{v.Host, c.principalOf(v)}] = true
			limitsCredentials[v.Host] = limitsCredentials[v.Host] || c.hasCredentials(&v.Message)
		}
	}

	for _, r := range c.requests {
		wasTurnedAway := r.status == http.StatusServiceUnavailable && len(r.tries) == 0
		if wasTurnedAway && limitsCredentials[r.Host] && !rejected[account{r.Host, r.Principal}] {
			breach("%s%s was not sent, although the site has never rejected %s", r.Host, r.URL, r.Principal)
		}
	}
}

// failingURLsStayWithTheirPrincipals finds the requests that got too few tries although only other
// principals had URLs that always fail.
func (c *crawl) failingURLsStayWithTheirPrincipals(breach report) {
	lost := map[account]int{}
	byEnd := slices.SortedStableFunc(slices.Values(c.requests), func(a, b *Request) int { return a.answered.Compare(b.answered) })
	for _, r := range byEnd {
		if r.status != http.StatusInternalServerError || r.answer == nil || r.Method != http.MethodGet {
			continue
		}

		own := account{r.Host, r.Principal}
		isStated := c.MaxTries > 0 && r.Host == c.Host
		if lost[own] == 0 && len(r.tries) < usualTries && !isStated && othersHaveLost(lost, own) {
			breach("%s%s has got only %d tries, although %s had lost no URL", r.Host, r.URL, len(r.tries), r.Principal)
		}
		lost[own]++
	}
}

func othersHaveLost(lost map[account]int, own account) bool {
	for other, n := range lost {
		if other.host == own.host && other != own && n >= urlsToLoseThem {
			return true
		}
	}
	return false
}
