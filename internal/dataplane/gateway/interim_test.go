package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"sync/atomic"
	"testing"
)

func TestInterim_EarlyHintsPreventNoRetryAndAreNotRepeated(t *testing.T) {
	t.Parallel()
	for failure, fail := range map[string]func(http.ResponseWriter){
		"403":     func(w http.ResponseWriter) { w.WriteHeader(http.StatusForbidden) },
		"502":     func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) },
		"a reset": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		for version, parameters := range map[string]string{"HTTP/1.1": "", "HTTP/2": ",mirror"} {
			t.Run(failure+" over "+version, func(t *testing.T) {
				var failed atomic.Bool
				hinted := make(chan struct{}, 8)
				w := newWeb(t, func(rw http.ResponseWriter, v visit) {
					rw.WriteHeader(http.StatusEarlyHints)
					if v.URL.Path == "/page" && !failed.Swap(true) {
						<-hinted
						fail(rw)
					}
				})
				w.addExits("a", "b")

				ctx := httptrace.WithClientTrace(t.Context(),
					&httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
						hinted <- struct{}{}
						return nil
					}})
				req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://shop.test/page", nil)
				resp, err := w.startInspector().crawler(parameters).Do(req)
				w.must(err)
				defer resp.Body.Close()
				w.want("the status, and further hints", fmt.Sprint(resp.StatusCode, len(hinted)), "200 0")
			})
		}
	}
}
