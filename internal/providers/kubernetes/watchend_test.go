package kubernetes_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// Watch returns when its context ends, whatever it is waiting for, and leaks no goroutines.
func TestAWatchEndsWithItsContext(t *testing.T) {
	w := newT(t)
	w.extra += "namespace: " + w.namespace + "\n"
	w.window.CallTimeout = time.Hour // Only the context can end a blocked request.
	for _, tc := range []struct {
		name  string
		match func(*http.Request) bool
		holds bool
	}{
		{name: "for a change", match: watches},
		{name: "for a list", match: listsPods, holds: true},
		{name: "for a watch to begin", match: watches, holds: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := w.provider()
			// Open the connection first, so that its goroutines do not count as leaks.
			if _, err := p.ListByTag(t.Context()); err != nil {
				t.Fatal(err)
			}

			ignored := goleak.IgnoreCurrent()
			reached := make(chan struct{}, 100)
			remove := w.wire.add(&fault{match: tc.match,
				do: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
					reached <- struct{}{}
					if !tc.holds {
						return next.RoundTrip(r)
					}
					<-r.Context().Done()
					return nil, r.Context().Err()
				}})
			defer remove()
			l := w.listen(t, p)
			eventually.Receive(t, "the request", reached)
			l.end()
			goleak.VerifyNone(t, ignored)
		})
	}
}

func TestWatch_EndsDuringItsBackoff(t *testing.T) {
	w := newT(t)
	w.extra += "namespace: " + w.namespace + "\n"
	var tries atomic.Int32
	w.wire.add(&fault{match: listsPods, do: func(*http.Request, http.RoundTripper) (*http.Response, error) {
		tries.Add(1)
		return nil, errLost
	}})

	synctest.Test(t, func(t *testing.T) {
		const limit = 20 * time.Second
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		began := time.Now()
		w.provider().Watch(ctx, func(provider.Change) {})
		if took := time.Since(began); took != limit || tries.Load() < 4 {
			t.Errorf("Watch returned after %s and %d tries, want %s and at least 4", took, tries.Load(), limit)
		}
	})
}

// openBody is a response body that blocks after its content until it is closed.
type openBody struct {
	io.Reader
	once   sync.Once
	closed chan struct{}
}

func (b *openBody) Read(into []byte) (int, error) {
	if n, err := b.Reader.Read(into); err == nil {
		return n, nil
	}
	<-b.closed
	return 0, io.ErrUnexpectedEOF
}

func (b *openBody) Close() error {
	b.once.Do(func() { close(b.closed) })
	return nil
}

// After an error or an invalid event, the provider closes the watch even if the server keeps it
// open, and starts a new watch.
func TestAWatchThatMakesNoSenseIsLeft(t *testing.T) {
	for name, event := range map[string]string{
		"an error":       `{"type":"ERROR","object":` + expired + "}\n",
		"another object": `{"type":"ADDED","object":{"kind":"Secret","apiVersion":"v1","metadata":{"namespace":"x","name":"y"}}}` + "\n",
		"no event":       `{"type":"ADDED","object":` + "[]}\n",
	} {
		t.Run(name, func(t *testing.T) {
			w := newT(t)
			body := &openBody{Reader: strings.NewReader(event), closed: make(chan struct{})}
			defer func() { _ = body.Close() }()

			w.wire.add(&fault{match: watchesIn(w.namespace), once: true,
				do: func(r *http.Request, _ http.RoundTripper) (*http.Response, error) {
					return &http.Response{
						StatusCode: http.StatusOK,
						Header:     http.Header{"Content-Type": {"application/json"}}, Body: body, Request: r,
					}, nil
				}})

			_, through := w.wire.cuttable(watchesIn(w.namespace))
			w.listen(t, w.provider())
			eventually.Receive(t, "the end of the watch", body.closed)
			eventually.Receive(t, "the next one", through)
		})
	}
}

// The deletion of a Pod that this watch has never seen is reported too, because the caller may know
// the Pod from an earlier call.
func TestTheEndOfAPodThatWasNeverSeenIsToldToo(t *testing.T) {
	w := newT(t)
	p := w.provider()
	ref, _ := w.created(p, w.guarded())
	pod := w.pod(ref.ID)
	pod.TypeMeta = metav1.TypeMeta{Kind: "Pod", APIVersion: "v1"}
	pod.Name, pod.UID = provider.NameFromUID("x"), "y"

	object, err := json.Marshal(pod)
	must(t0(t), err)
	w.wire.add(&fault{
		match: watchesIn(w.namespace), once: true,
		do: say(http.StatusOK, "application/json", `{"type":"DELETED","object":`+string(object)+"}\n"),
	})

	l := w.listen(t, p)
	if c := l.hears("its end", w.namespace+"/"+pod.Name, isGone); c.Instance.Identity != "y" ||
		c.Instance.Marks.UID != ref.UID {
		t.Errorf("told was %+v", c)
	}
}
