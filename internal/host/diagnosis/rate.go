package diagnosis

import (
	"math"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// PerSecond returns a learned rate such as 276/m in the unit of the measured rates beside it, as in
// 4.6/s or 0.087/s. It keeps at least two significant digits, and returns "" for a text that is no rate.
func PerSecond(text string) string {
	rate, err := site.ParseRate(text)
	if err != nil {
		return ""
	}
	perSecond := rate.PerSecond()
	scale := math.Pow(10, max(1, 1-math.Floor(math.Log10(perSecond))))
	return strconv.FormatFloat(math.Round(perSecond*scale)/scale, 'f', -1, 64) + "/s"
}
