package cloudvm

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	// stockTTL is how long the list of available machine types is cached, so that Proxies that fail
	// together share one request.
	stockTTL     = time.Minute
	stockTimeout = 5 * time.Second
	maxNamed     = 5
)

// Offer is a machine type and the regions or zones in which the cloud lists it as available.
type Offer struct {
	Type      string
	MemoryMiB int
	Places    []string
}

var offerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// Alternatives returns a text that lists the other regions or zones that have machineType, and the other
// machine types in place, smallest first. It never suggests machineType in place itself, because the
// cloud's lists can lag behind its real capacity. The text is empty if there is no alternative.
func Alternatives(offers []Offer, machineType, place string) string {
	var places, types, parts []string
	for _, o := range slices.SortedFunc(slices.Values(offers), func(a, b Offer) int {
		return cmp.Or(cmp.Compare(a.MemoryMiB, b.MemoryMiB), cmp.Compare(a.Type, b.Type))
	}) {
		if o.Type == machineType {
			places = slices.DeleteFunc(slices.Sorted(slices.Values(o.Places)), func(p string) bool {
				return p == place
			})
		} else if slices.Contains(o.Places, place) {
			types = append(types, o.Type)
		}
	}

	if text := FirstNames(places); text != "" {
		parts = append(parts, machineType+" in "+text)
	}
	if text := FirstNames(types); text != "" {
		parts = append(parts, text+" in "+place)
	}
	return strings.Join(parts, "; ")
}

// FirstNames joins the first few names of machine types, regions or zones. It drops consecutive
// duplicates and malformed names.
func FirstNames(names []string) string {
	names = slices.Compact(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !offerName.MatchString(name)
	}))
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// Stock adds available alternatives to the error for a machine type that is out of stock. It is
// safe for concurrent use.
type Stock struct {
	api   *API
	clock clock.PassiveClock
	read  func(context.Context) ([]Offer, error)
	// state holds the cached offers and acts as a lock: only the goroutine that has received the
	// value may refresh them.
	state chan readOffers
}

type readOffers struct {
	offers []Offer
	at     time.Time
}

// NewStock returns a Stock that calls read at most once a minute, and only while api has requests
// to spare.
func NewStock(api *API, c clock.PassiveClock, read func(context.Context) ([]Offer, error)) *Stock {
	s := &Stock{api: api, clock: c, read: read, state: make(chan readOffers, 1)}
	s.state <- readOffers{}
	return s
}

// Advise adds the available machine types and locations to the message of err, and keeps its class.
// It blocks for up to five seconds, and returns err unchanged if it finds no alternative.
func (s *Stock) Advise(ctx context.Context, err error, machineType, place string) error {
	ctx, cancel := context.WithTimeout(ctx, stockTimeout)
	defer cancel()
	text := Alternatives(s.offers(ctx), machineType, place)
	if text == "" {
		return err
	}
	return Classified(provider.Class(err), message.Wrap(provider.Cause(err)+"; listed as available: "+text, err))
}

func (s *Stock) offers(ctx context.Context) []Offer {
	var last readOffers
	select {
	case last = <-s.state:
	case <-ctx.Done():
		return nil
	}
	defer func() { s.state <- last }()

	if s.clock.Since(last.at) < stockTTL {
		return last.offers
	}
	if !s.api.Spare() {
		return nil
	}

	offers, err := s.read(ctx)
	if err != nil {
		offers = nil // API.Do has logged the error, and the stock-out is what the user needs to see.
	}
	last = readOffers{offers, s.clock.Now()}
	return offers
}
