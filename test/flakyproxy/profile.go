// Package flakyproxy simulates commercial proxies that are slow, refuse connections, stop
// responding and truncate bodies. A Profile generates exits and their faults from a seed, both for
// tests in simulated time and for the loopback proxies of a Pool.
//
// Round trips, failed connections and the shares of the free list follow published figures. The
// other figures, and the whole profile Shared, are assumptions. No real proxy was measured.
package flakyproxy

import "time"

// LogNormal is the distribution of a value across exits.
type LogNormal struct{ Median, Sigma float64 }

// Faults has the probability of each fault, from 0 to 1.
type Faults struct {
	// Refused and Hanging are shares of the connections.
	Refused, Hanging float64
	// Late and Unanswered are shares of the requests. A late response takes 1 to 8 seconds longer.
	Late, Unanswered float64
	// CutPerMB and SilentPerMB apply to each megabyte of a response.
	CutPerMB, SilentPerMB float64
}

// Profile describes a list of proxies. A field that is zero adds no delay and no fault.
type Profile struct {
	Name    string
	Entries int
	// Rotating gives each connection a new exit, unless its user name has an ID.
	Rotating bool
	// Dead is the share of the entries that never work. Degraded is the share of the living entries
	// that have an eighth of the speed and eight times the faults, and Forging is the share that
	// show their own certificate.
	Dead, Degraded, Forging float64
	// RoundTripMillis is the round trip to the site. Each exit adds up to DistanceMillis, which is
	// uniformly distributed.
	RoundTripMillis LogNormal
	DistanceMillis  float64
	// MBPerSecond is the speed of each connection of an exit. WindowBytes bounds what a connection
	// receives in one round trip.
	MBPerSecond LogNormal
	WindowBytes float64
	Faults
	// CutAfter cuts off every response after this number of bytes.
	CutAfter int64
	// Silence is the time after which a silent connection is closed.
	Silence time.Duration
	// MeanLife is the mean time until an exit stops working.
	MeanLife time.Duration
}

// Datacenter returns a list of fast proxies that hardly fail.
func Datacenter() Profile {
	return Profile{
		Name: "datacenter", Entries: 20, RoundTripMillis: LogNormal{60, 0.3}, MBPerSecond: LogNormal{6, 0.4}, Silence: time.Minute,
		Refused: 0.0015, Hanging: 0.0005, Late: 0.002, Unanswered: 0.0002, CutPerMB: 0.0005, SilentPerMB: 0.0005,
	}
}

// Continents returns a list of datacenter proxies all over the world.
func Continents() Profile {
	return Profile{
		Name: "continents", Entries: 30, RoundTripMillis: LogNormal{Median: 30}, DistanceMillis: 570, WindowBytes: 256e3, Silence: time.Minute,
		Faults: Datacenter().Faults,
	}
}

// Long returns a long list of distant proxies that never fail. A crawl uses each of them rarely, so
// it finds no idle connection.
func Long() Profile {
	return Profile{Name: "long", Entries: 10_000, RoundTripMillis: LogNormal{150, 0.3}, Silence: time.Minute}
}

// Shared returns a list of proxies of which some are overloaded by other customers.
func Shared() Profile {
	return Profile{
		Name: "shared", Entries: 50, Dead: 0.06, Degraded: 0.14,
		RoundTripMillis: LogNormal{200, 0.6}, MBPerSecond: LogNormal{1, 0.7}, Silence: time.Minute,
		Refused: 0.01, Hanging: 0.003, Late: 0.01, Unanswered: 0.002, CutPerMB: 0.01, SilentPerMB: 0.005,
	}
}

// Residential returns the rotating endpoint of a good vendor.
func Residential() Profile {
	return Profile{
		Name: "residential", Entries: 1, Rotating: true,
		RoundTripMillis: LogNormal{250, 0.45}, MBPerSecond: LogNormal{0.8, 0.9}, Silence: time.Minute, MeanLife: 15 * time.Minute,
		Refused: 0.007, Hanging: 0.003, Late: 0.015, Unanswered: 0.001, CutPerMB: 0.005, SilentPerMB: 0.0025,
	}
}

// Poor returns a rotating endpoint through which about 93% of the requests succeed.
func Poor() Profile {
	return Profile{
		Name: "poor", Entries: 1, Rotating: true,
		RoundTripMillis: LogNormal{450, 0.55}, MBPerSecond: LogNormal{0.4, 1}, Silence: time.Minute, MeanLife: 5 * time.Minute,
		Refused: 0.04, Hanging: 0.015, Late: 0.03, Unanswered: 0.005, CutPerMB: 0.03, SilentPerMB: 0.015,
	}
}

// Free returns a public list of open proxies.
func Free() Profile {
	return Profile{
		Name: "free", Entries: 400, Dead: 0.9, Forging: 0.1,
		RoundTripMillis: LogNormal{700, 0.6}, MBPerSecond: LogNormal{0.15, 1}, Silence: 15 * time.Minute, MeanLife: 15 * time.Minute,
		Refused: 0.12, Hanging: 0.06, Late: 0.05, Unanswered: 0.03, CutPerMB: 0.15, SilentPerMB: 0.1,
	}
}
