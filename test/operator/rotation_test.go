package operator

import (
	"encoding/base64"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// After a restart, the operator reuses a health verdict only for the credentials that were probed.
func TestARestartOffersNoPasswordThatHasNotWorked(t *testing.T) {
	t.Parallel()
	x := newWorld(t)
	// takes holds the password that the proxy accepts. With "", the proxy does not respond, so that
	// the operator can learn its health only from the status.
	var takes atomic.Value
	takes.Store("first")
	spec := x.external(func(w http.ResponseWriter, r *http.Request) {
		switch password, _ := takes.Load().(string); {
		case password == "":
			<-r.Context().Done()
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("u:"+password)):
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	})

	fatal(t, x.c.Create(t.Context(), x.credentials("u", "first")))
	rotate := func(password string) { fatal(t, x.c.Update(t.Context(), x.credentials("u", password))) }
	p := x.add("one", spec, authenticated, rarelyProbed)
	readyWithAnother := func(before string) string {
		until(t, x.c, p, "is Ready with other credentials", func() bool { return p.Status.Phase == v1alpha1.PhaseReady && p.Status.CredentialRevision != before })
		return p.Status.CredentialRevision
	}

	firstAnswer := func() (got reply) {
		o := x.start()
		who := o.crawler(t, testToken)
		eventually.True(t, "an answer", func() bool {
			got = who.lease("", `{"waitSeconds":2}`)
			return got.status != 0 && got.status != http.StatusServiceUnavailable
		})
		fatal(t, o.stop(t))
		return got
	}

	o := x.start()
	first := readyWithAnother("")
	takes.Store("second")
	rotate("second")
	readyWithAnother(first)
	fatal(t, o.stop(t))

	takes.Store("")
	if got := firstAnswer(); got.status != http.StatusCreated {
		t.Errorf("after a rotation that is complete: %+v", got)
	}

	rotate("third")
	if got := firstAnswer(); got.status != http.StatusConflict {
		t.Errorf("after a rotation that no probe has seen: %+v", got)
	}
}
