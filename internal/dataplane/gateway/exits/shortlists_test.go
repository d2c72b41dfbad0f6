package exits_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// setLongList adds a list of so many proxies, and returns their names.
func (g *gateway) setLongList(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("p", i))
	}
	g.set(strings.Join(names, " "), listed)
	return names
}

func (g *gateway) coolDownFor(d time.Duration, names ...string) {
	var u gatewayapi.Update
	for _, name := range names {
		u.Cooldowns = append(u.Cooldowns, gatewayapi.Cooldown{Owner: name, Target: shop, Left: gatewayapi.MillisOf(d)})
	}
	g.apply(u)
}

func TestLongList_ThatIsMostlyHeldBack(t *testing.T) {
	// Only p0 is usable, and it has three open tries.
	mostlyHeldBack := func(name string, events func(*gateway)) {
		story(t, name, func(g *gateway) {
			g.coolDownFor(time.Hour, g.setLongList(10_000)[1:]...)
			g.coolDownFor(time.Minute, "p1")
			g.set("dear", tier(1))
			for range 3 {
				g.page().gets("p0")
			}
			events(g)
		})
	}

	mostlyHeldBack("prefers a proxy as soon as its cooldown has ended", func(g *gateway) {
		g.pass(time.Minute)
		g.page().gets("p1")
	})

	mostlyHeldBack("prefers a new proxy at once", func(g *gateway) {
		g.set("new", listed)
		g.page().gets("new")
	})

	mostlyHeldBack("finds the only usable proxy although it was held back before", func(g *gateway) {
		g.coolDownFor(time.Hour, "p0")
		g.coolDownFor(0, "p7777")
		g.page().gets("p7777")
	})

	mostlyHeldBack("moves up a tier once no proxy is left", func(g *gateway) {
		g.coolDownFor(time.Hour, "p0")
		g.page().gets("dear")
	})

	mostlyHeldBack("is whole for another site", func(g *gateway) {
		r := g.page(at("other.test"))
		r.acquire()
		expect(g, "the request got the busy proxy", shortName(r.try) == "p0", false)
	})
}
