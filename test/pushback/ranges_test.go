package pushback_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestBrokenRangesOfAFileStopNoOther(t *testing.T) {
	const file = "/video/1"
	for _, sessions := range []bool{false, true} {
		for _, retries := range []int{0, 2} {
			t.Run(fmt.Sprintf("session %t, %d retries", sessions, retries), func(t *testing.T) {
				s := newSetup(0)
				listOf(s, 10)
				s.pages, s.clients, s.sessions, s.retries = 30, 1, sessions, retries
				part := 0
				s.personalize = func(_ int, req *message.Request) {
					part = (&visit{url: req.Path}).page()
					req.Path = file
					req.Fields = append(req.Fields, message.Field{Name: "Range", Value: fmt.Sprintf("bytes=%d000-%[1]d999", part)})
				}
				s.model = aBadURL.explains(when(func(v *visit) bool {
					return v.url == file && v.method == http.MethodGet && (part == 10 || part == 20)
				}, status(http.StatusInternalServerError)))

				r := crawlWithGateway(t, *s)
				if r.delivered != 28 || r.took > time.Minute || slices.Contains(r.findings, "down") {
					t.Errorf("%v; want 28 ranges within a minute", r)
				}
			})
		}
	}
}
