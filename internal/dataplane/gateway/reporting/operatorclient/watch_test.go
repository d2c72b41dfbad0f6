package operatorclient_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
)

// served returns a successful response of an operator of this build.
func served(body io.Reader) *http.Response {
	return &http.Response{
		StatusCode: http.StatusOK, Body: io.NopCloser(body),
		Header: http.Header{gatewayapi.ProtocolHeader: {strconv.Itoa(gatewayapi.Protocol)}},
	}
}

// service leads to a frozen leader until the takeover. Its successor needs snapshotTime to begin a
// watch.
type service struct {
	takeover     time.Time
	snapshotTime time.Duration
}

func (s service) RoundTrip(r *http.Request) (*http.Response, error) {
	var delay time.Duration
	switch {
	case time.Now().Before(s.takeover):
		delay = time.Hour
	case r.URL.Path == gatewayapi.WatchPath:
		delay = s.snapshotTime
	}

	select {
	case <-time.After(delay):
		return served(strings.NewReader(`{"epoch":"new","settings":{}}`)), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestFollow_FindsTheSuccessorOfASilentLeaderWithinASecond(t *testing.T) {
	for _, snapshotTime := range []time.Duration{0, 3 * time.Second} {
		for outage := 10 * time.Second; outage < 20*time.Second; outage += 130 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				s := service{time.Now().Add(outage), snapshotTime}
				ctx, cancel := context.WithDeadline(t.Context(), s.takeover.Add(snapshotTime+time.Second))
				defer cancel()

				isConnected := false
				c := operatorclient.New(operatorclient.Options{
					API: "http://operator.test", Transport: s, Clock: clock.RealClock{},
				})
				c.Follow(ctx, func(*gatewayapi.Update, bool) { isConnected = true }, func() {})
				if !isConnected {
					t.Errorf("the gateway has no snapshot of a leader that took over after %v and needs %v for one",
						outage, snapshotTime)
				}
			})
		}
	}
}

// slowOperator responds to pings at once. Before its snapshot, it sends a space after each of these
// delays.
type slowOperator []time.Duration

func (delays slowOperator) RoundTrip(r *http.Request) (*http.Response, error) {
	var body io.Reader = http.NoBody
	if r.URL.Path == gatewayapi.WatchPath {
		body = io.MultiReader(&slowSpaces{r.Context(), delays}, strings.NewReader(`{"epoch":"1","settings":{}}`))
	}
	return served(body), nil
}

type slowSpaces struct {
	ctx    context.Context
	delays []time.Duration
}

func (s *slowSpaces) Read(p []byte) (int, error) {
	if len(s.delays) == 0 {
		return 0, io.EOF
	}

	select {
	case <-time.After(s.delays[0]):
		s.delays = s.delays[1:]
		return copy(p, " "), nil
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
}

func TestFollow_GetsTheSnapshotOfASlowOperator(t *testing.T) {
	for name, c := range map[string]struct {
		delays []time.Duration
		within time.Duration
	}{
		"that keeps sending":    {slices.Repeat([]time.Duration{time.Second}, 100), 101 * time.Second},
		"that is slow to begin": {[]time.Duration{15 * time.Second}, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.within)
			defer cancel()

			isConnected := false
			client := operatorclient.New(operatorclient.Options{
				API: "http://operator.test", Transport: slowOperator(c.delays), Clock: clock.RealClock{},
			})
			client.Follow(ctx, func(*gatewayapi.Update, bool) { isConnected = true }, func() {})
			if !isConnected {
				t.Errorf("the gateway has no snapshot of an operator %s", name)
			}
		})
	}
}
