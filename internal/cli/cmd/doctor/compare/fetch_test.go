package compare

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestAnUninspectedPageIsCheckedForItsExpectedTextToo(t *testing.T) {
	s := site.Site{Spec: &site.Spec{Expect: []site.ExpectedText{{Text: "price"}}}}
	head := &message.Head{Status: http.StatusOK, Fields: []message.Field{{Name: "Content-Type", Value: "text/html"}}}
	for rest, want := range map[string]site.Result{
		"the price": site.OK, "wait": site.Banned, strings.Repeat("x", maxPageBytes+1): site.OK,
	} {
		if got := classify(s, "/", head, message.Prefix{Content: []byte("<html>")},
			strings.NewReader(rest)); got.Result != want {
			t.Errorf("%.20s: got %+v, want %s", rest, got, want)
		}
	}
}
