package crash

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime/debug"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// opRule is the operation on firewall rules, which the in-memory backend does not have.
const opRule = "rule"

// deliver passes a request to the emulator, as an effect if it is a mutating one. It returns nil if
// the response is lost.
func (e *processConn) deliver(r *http.Request) (answer *httptest.ResponseRecorder) {
	e.mu.Lock()
	lost := e.panicked != nil || e.c.current != e
	e.mu.Unlock()
	if lost {
		return nil
	}

	defer func() {
		panicked := recover()
		if panicked != nil {
			answer = nil
			if _, ok := panicked.(died); !ok {
				panicked = fmt.Sprintf("%v\n%s", panicked, debug.Stack())
			}
		}
		e.mu.Lock()
		e.panicked = panicked
		e.mu.Unlock()
	}()

	name, op := classify(r)
	if name == "" {
		return e.send(r, op)
	}

	if e.w.effect(name, func() error {
		if answer = e.send(r, op); answer == nil {
			return errors.New("lost")
		}
		return nil
	}) != nil {
		return nil
	}
	return answer
}

// send lets the emulator serve a request, with the fault that the hook chooses.
func (e *processConn) send(r *http.Request, op string) (answer *httptest.ResponseRecorder) {
	if f := faultOf(r, op, e.c.hook(op, provider.Ref{})); f != nil {
		if op == providertest.OpCreate && f.Late != nil {
			e.c.failing = e.w.clock.Now().Add(e.w.vis.delay + insertDelay)
		}
		defer e.c.InjectOnce(gcpemulator.Match{}, *f)()
	}

	defer func() {
		broken := recover()
		if broken != nil && broken != http.ErrAbortHandler {
			panic(broken)
		}
		outcome := "no answer"
		if broken != nil {
			answer = nil
		} else {
			outcome = fmt.Sprint(answer.Code)
		}
		e.c.seen = append(e.c.seen, fmt.Sprintf("%s %s %s: %s", e.w.clock.Now().Format("15:04:05.000"), r.Method, r.URL.RequestURI(), outcome))
	}()

	answer = httptest.NewRecorder()
	e.c.ServeHTTP(answer, r)
	return answer
}

// classify returns the name of a request's effect, which is "" for a read, and its operation.
func classify(r *http.Request) (effect, op string) {
	collection := path.Base(r.URL.Path)
	if r.Method == http.MethodDelete {
		collection = path.Base(path.Dir(r.URL.Path))
	}

	switch {
	case strings.Contains(r.URL.Path, "/global/firewalls"), strings.Contains(r.URL.Path, "/global/operations/"):
		return map[string]string{
			http.MethodPost: "make rule", http.MethodPatch: "change rule", http.MethodPut: "change rule", http.MethodDelete: "remove rule",
		}[r.Method], opRule
	case r.Method == http.MethodPost && collection == "instances":
		return "create", providertest.OpCreate
	case r.Method == http.MethodDelete && collection == "instances":
		return "delete", providertest.OpDelete
	case r.Method == http.MethodDelete && collection == "disks":
		return "delete disk", providertest.OpDelete
	case r.Method != http.MethodGet:
		panic("what is " + r.Method + " " + r.URL.Path + "?")
	case strings.Contains(r.URL.Path, "/aggregated/"):
		return "", providertest.OpList
	case collection == "operations":
		return "", providertest.OpGetOperation
	}
	return "", providertest.OpGet
}
