package embedded

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

func TestReportProgress_SpeaksOnlyDuringTheStartWithALongList(t *testing.T) {
	const line = "Still starting: 10000 proxies are loaded, and 0 have passed their probe."
	for size, want := range map[int][]string{
		20:       nil,
		longList: {"1s: " + line, "6s: " + line},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := fleet.NewStore()
			e, err := engine.New(engine.Options{
				Fleet: store, Clock: clock.RealClock{}, Health: health.Options{Prober: scriptedProber{}},
			})
			if err != nil {
				t.Fatal(err)
			}
			var proxies []*v1alpha1.Proxy
			for i := range size {
				p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
					Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "proxy.test", Port: 1},
				}}
				p.Name = fmt.Sprint("p", i)
				proxies = append(proxies, p)
			}
			engine.NewLoader(e, nil).SetProxies(fromList, proxies, nil)

			var got []string
			began := time.Now().Add(-300 * time.Millisecond) // the list was read before the start
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			reportProgress(ctx, store, began, func(text string) { got = append(got, fmt.Sprint(time.Since(began), ": ", text)) })
			if !slices.Equal(got, want) {
				t.Errorf("with %d proxies, the notices are %q, want %q", size, got, want)
			}
		})
	}
}
