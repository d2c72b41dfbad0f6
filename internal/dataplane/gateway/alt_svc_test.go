package gateway_test

import (
	"fmt"
	"net/http"
	"testing"
)

func TestAltSvc_NoInspectedResponseOffersHTTP3(t *testing.T) {
	t.Parallel()
	for parameters, protocol := range map[string]string{",inspect": "HTTP/1.1", ",mirror": "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				w.Header()["Alt-Svc"] = []string{`h3=":443"; ma=86400`, `h2=":8444"`}
				w.Header()["alt-svc"] = []string{`h3-29=":443"`}
				serveScripts(w, v)
			})
			w.addExit("a", atFourPerGB)
			c := w.startInspector(withCache).loader(parameters + ",cache")

			for _, fromCache := range []bool{false, true} {
				got := c.get("/app.js")
				w.want("the response",
					fmt.Sprintln(got.Proto, isHit(got.Response), got.Header.Get("Content-Type"), got.Header["Alt-Svc"]),
					fmt.Sprintln(protocol, fromCache, "text/javascript", "[]"))
			}
		})
	}
}
