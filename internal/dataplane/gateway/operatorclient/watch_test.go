package operatorclient_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/operatorclient"
)

// service leads to a frozen leader until the takeover. Its successor needs snapshotTime to begin a watch.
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
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"epoch":"new","settings":{}}`))}, nil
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
				c := operatorclient.New(operatorclient.Options{API: "http://operator.test", Transport: s, Clock: clock.RealClock{}})
				c.Follow(ctx, func(*gatewayapi.Update, bool) { isConnected = true }, func() {})
				if !isConnected {
					t.Errorf("the gateway has no snapshot of a leader that took over after %v and needs %v for one", outage, snapshotTime)
				}
			})
		}
	}
}
