package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestProxyOutage_ARequestOutlastsRefusalsOfItsTunnel(t *testing.T) {
	t.Parallel()
	const refusals = 4 // more than the tries of one round
	for _, refusal := range []string{"403 Forbidden", "302 Found\r\nLocation: http://portal.test/"} {
		t.Run(refusal[:3], func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				rw.Header().Set("Connection", "close")
				io.WriteString(rw, v.Method)
			})
			v := w.addVendor(sticky())
			c := w.startInspector().crawler("")
			w.want("the first page", c.get("https://shop.test/").body, "GET")

			var refused atomic.Int32
			v.refuse(func(_, host string) string {
				if host == "forbidden.test" || refused.Add(1) <= refusals {
					return refusal
				}
				return ""
			})
			w.want("an order", c.do(http.MethodPost, "https://shop.test/order", strings.NewReader("one")).body, "POST")
			w.want("the orders that the site has got", fmt.Sprint(w.count("/order")), "1")
			w.want("the cooldowns", w.cooling(), "")

			before := len(v.connections())
			w.want("a host that was never reached", fmt.Sprint(c.get("https://forbidden.test/").StatusCode), "502")
			if tries := len(v.connections()) - before; tries > 3 {
				t.Errorf("that host has got %d tries", tries)
			}
		})
	}
}
