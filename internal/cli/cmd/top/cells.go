package top

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func onlyTunnels(r *client.ActivityRow) bool { return r.Inspected == nil && r.PerSecond > 0 }

// keyCell names a listed proxy by its address. It adds the name if another row has that address, as
// the entries of one vendor can.
func (t table) keyCell(r *client.ActivityRow) string {
	sharesAddress := func(other client.ActivityRow) bool { return other.Address == r.Address && other.Key != r.Key }
	switch {
	case t.query.By != client.ActivityByExit:
		return r.Key
	case r.Address == "":
		return t.shorten(r.Key)
	case slices.ContainsFunc(t.activity.Rows, sharesAddress):
		return r.Address + " (" + t.shorten(r.Key) + ")"
	}
	return r.Address
}

func rateCell(r *client.ActivityRow) string {
	if onlyTunnels(r) {
		return "*" + rateText(r.PerSecond)
	}
	return rateText(r.PerSecond)
}

func rateText(perSecond float64) string {
	switch {
	case perSecond == 0 || perSecond >= 100:
		return fmt.Sprintf("%.0f", perSecond)
	case perSecond < 0.1:
		return fmt.Sprintf("%.2f", perSecond)
	}
	return fmt.Sprintf("%.1f", perSecond)
}

func triesShareCell(r *client.ActivityRow, share float64) string {
	if r.Inspected == nil || r.Inspected.Tries == 0 {
		return ""
	}
	return diagnosis.Share(share)
}

func triesCell(i *client.InspectedActivity) string {
	if i.TriesPerRequest == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", i.TriesPerRequest)
}

func latencyCell(i *client.InspectedActivity) string {
	if i.OK+i.Banned+i.RateLimited == 0 && i.LatencyMillis == 0 {
		return ""
	}
	return millisText(i.LatencyMillis)
}

func fetchCell(i *client.InspectedActivity) string {
	if i.FetchMillis == 0 {
		return ""
	}
	return millisText(i.FetchMillis)
}

func millisText(millis int64) string {
	if millis < time.Second.Milliseconds() {
		return fmt.Sprintf("%dms", millis)
	}
	return fmt.Sprintf("%.1fs", float64(millis)/1000)
}

// paceCell shows one rate of the whole host. The findings name all of them.
func paceCell(r *client.ActivityRow) string {
	for _, p := range r.Pacing {
		switch learned := diagnosis.LearnedRate(p); {
		case p.Section != "" && p.Section != "/":
		case p.CrawlDelaySeconds > 0:
			return "1/" + diagnosis.CrawlDelay(p)
		case learned != "":
			return "~" + learned + "/exit"
		case p.Total != "":
			return p.Total
		case p.PerExit != "":
			return p.PerExit + "/exit"
		}
	}
	return ""
}

func queueCell(r *client.ActivityRow) string {
	if len(r.Pacing)+len(r.Waiting) == 0 {
		return ""
	}
	return strconv.FormatInt(diagnosis.Waiting(r), 10)
}

func tierCell(r *client.ActivityRow) string {
	var tiers []int
	for _, g := range r.Groups {
		tiers = append(tiers, g.Tier)
	}

	if len(tiers) == 0 {
		return ""
	}

	lowest, highest := slices.Min(tiers), slices.Max(tiers)
	if lowest == highest {
		return strconv.Itoa(lowest)
	}
	return fmt.Sprintf("%d-%d", lowest, highest)
}

// costCell rounds to hundredths, or to thousandths below 1. Bytes at no cost had no price.
func costCell(r *client.ActivityRow) string {
	const thousandth = money.Unit / 1000
	cost, err := money.Parse(r.CostPerHour)
	switch {
	case err != nil:
		return r.CostPerHour
	case cost == 0 && r.BytesUp+r.BytesDown > 0:
		return "unknown"
	case cost == 0:
		return "0"
	case cost < thousandth:
		return "<0.001"
	case cost < money.Unit:
		n := (cost + thousandth/2) / thousandth
		return fmt.Sprintf("%d.%03d", n/1000, n%1000)
	}

	n := cost.Plus(5*thousandth) / (10 * thousandth)
	return fmt.Sprintf("%d.%02d", n/100, n%100)
}

func (t table) viaCell(r *client.ActivityRow) string {
	const mostNamed = 2
	var names []string
	for _, g := range r.Groups[:min(len(r.Groups), mostNamed)] {
		_, name := diagnosis.GroupName(g.Group, t.shorten)
		names = append(names, name)
	}

	if len(r.Groups) > mostNamed {
		names = append(names, "...")
	}
	return strings.Join(names, ",")
}
