package flakyproxy

import (
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const (
	// degradation is how many times slower and less reliable a degraded exit is.
	degradation = 8
	// longestLife is longer than any crawl.
	longestLife = 24 * time.Hour
)

// Exit generates the random faults of one address. It is safe for concurrent use.
type Exit struct {
	RoundTrip time.Duration
	// Ends is when the exit stops working.
	Ends time.Time

	profile        *Profile
	bytesPerSecond float64
	faultFactor    float64

	mu     sync.Mutex
	random *rand.Rand
}

// NewExit returns an exit whose life begins now. The same seed and number give the same speed and
// the same sequence of faults.
func (p *Profile) NewExit(seed, number uint64, degraded bool) *Exit {
	random := rand.New(rand.NewPCG(seed, number))
	x := &Exit{profile: p, random: random, bytesPerSecond: math.Inf(1), faultFactor: 1, Ends: time.Now().Add(longestLife)}

	x.RoundTrip = seconds((p.RoundTripMillis.draw(random) + p.DistanceMillis*random.Float64()) / 1000)
	if p.MBPerSecond.Median > 0 {
		x.bytesPerSecond = 1e6 * p.MBPerSecond.draw(random)
	}
	if p.WindowBytes > 0 {
		x.bytesPerSecond = min(x.bytesPerSecond, p.WindowBytes/x.RoundTrip.Seconds())
	}
	if p.MeanLife > 0 {
		x.Ends = time.Now().Add(seconds(p.MeanLife.Seconds() * random.ExpFloat64()))
	}

	if degraded {
		x.bytesPerSecond /= degradation
		x.faultFactor = degradation
	}
	return x
}

func (d LogNormal) draw(random *rand.Rand) float64 {
	return d.Median * math.Exp(d.Sigma*random.NormFloat64())
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// Ended reports whether the exit has stopped working.
func (x *Exit) Ended() bool { return time.Now().After(x.Ends) }

// TransferTime returns how long the exit takes to transfer that number of bytes.
func (x *Exit) TransferTime(bytes int) time.Duration {
	return seconds(float64(bytes) / x.bytesPerSecond)
}

func (x *Exit) happens(probability float64) bool {
	return x.random.Float64() < probability*x.faultFactor
}

// ConnectFault is what goes wrong with a new connection. It is zero if the connection opens.
type ConnectFault struct {
	Hangs, Refused bool
	// Status is the proxy's response to a refused or hanging connection, or 0 if the proxy closes
	// the socket.
	Status int
}

// NextConnection draws the fault of a new connection.
func (x *Exit) NextConnection() ConnectFault {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.happens(x.profile.Refused) {
		statuses := []int{http.StatusBadGateway, http.StatusServiceUnavailable, 0}
		return ConnectFault{Refused: true, Status: statuses[x.random.IntN(len(statuses))]}
	}
	return ConnectFault{Hangs: x.happens(x.profile.Hanging)}
}

// ResponseFault is what goes wrong with the response to a request that has reached the site.
type ResponseFault struct {
	// Delay is added to the round trip.
	Delay time.Duration
	// Limit is how many bytes can arrive, and is 0 for an unanswered request. A longer response
	// stalls at the limit if Silent is set, and is cut off otherwise.
	Limit  int64
	Silent bool
}

// NextResponse draws the fault of a response.
func (x *Exit) NextResponse() ResponseFault {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.profile.CutAfter > 0 {
		return ResponseFault{Limit: x.profile.CutAfter}
	}
	if x.happens(x.profile.Unanswered) {
		return ResponseFault{Silent: true}
	}

	cut := x.bytesUntil(x.profile.CutPerMB)
	silent := x.bytesUntil(x.profile.SilentPerMB)
	fault := ResponseFault{Limit: min(cut, silent), Silent: silent < cut}
	if x.happens(x.profile.Late) {
		fault.Delay = seconds(1 + 7*x.random.Float64())
	}
	return fault
}

func (x *Exit) bytesUntil(faultsPerMB float64) int64 {
	if faultsPerMB == 0 {
		return math.MaxInt64
	}
	return 1 + int64(1e6*x.random.ExpFloat64()/(faultsPerMB*x.faultFactor))
}
