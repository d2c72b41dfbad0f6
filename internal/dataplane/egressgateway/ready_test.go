package egressgateway

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// operatorWith returns an operator that serves an empty fleet, and states the given protocol number.
func operatorWith(protocol string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(gatewayapi.ProtocolHeader, protocol)
		io.WriteString(w, `{"epoch":"1","settings":{}}`)
		if r.URL.Path == gatewayapi.WatchPath {
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}
}

func failingWith(status int, code, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":%q,"message":%q}`, code, message)
	}
}

// startProcess runs a gateway until the test ends. It passes each line of the log to logged, and
// returns a function that fetches /readyz.
func startProcess(t *testing.T, api string, logged func(line string)) (readiness func() string) {
	status := ports.Address(t)
	o, err := parse([]string{"--api", api, "--listen", ports.Address(t), "--metrics-listen", status}, io.Discard)
	if err == nil {
		err = o.complete("token-of-the-gateways")
	}
	if err != nil {
		t.Fatal(err)
	}

	p := &process{o: o, log: funcr.New(func(_, line string) { logged(line) }, funcr.Options{})}
	stop, ended := make(chan os.Signal, 1), make(chan error)
	go func() { ended <- p.run(stop) }()
	t.Cleanup(func() {
		stop <- os.Interrupt
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})

	return func() string {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+status+"/readyz", nil)
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(body)))
	}
}

func TestReadiness_WaitsForAnOperatorWithAUsableProtocolNumber(t *testing.T) {
	t.Parallel()
	oldOperator := fmt.Sprintf("the operator has not stated a protocol number of at least %d; upgrade the operator",
		gatewayapi.LowestOperator)
	for name, c := range map[string]struct {
		operator http.HandlerFunc
		want     string
	}{
		"a snapshot without a number":  {operatorWith(""), oldOperator},
		"a snapshot with a low number": {operatorWith(strconv.Itoa(gatewayapi.LowestOperator - 1)), oldOperator},
		"a refusal by the operator": {
			failingWith(http.StatusConflict, gatewayapi.CodeMismatch, "upgrade the gateway"), "upgrade the gateway",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var operator atomic.Pointer[http.HandlerFunc]
			operator.Store(&c.operator)
			api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				operator.Load().ServeHTTP(w, r)
			}))
			t.Cleanup(api.Close)

			var isLogged atomic.Bool
			readiness := startProcess(t, api.URL, func(line string) {
				if strings.Contains(line, "not connected to the operator") && strings.Contains(line, c.want) {
					isLogged.Store(true)
				}
			})
			awaitReadiness := func(want string) {
				eventually.Succeeds(t, "/readyz says "+want, func() error {
					if got := readiness(); got != want {
						return fmt.Errorf("got %q", got)
					}
					return nil
				})
			}
			awaitReadiness("503 " + c.want)
			eventually.True(t, "the log has the reason", isLogged.Load)

			operator.Store(new(failingWith(http.StatusServiceUnavailable, "not_leader", "")))
			awaitReadiness("503 the gateway has no current information from the operator")

			operator.Store(new(operatorWith(strconv.Itoa(gatewayapi.Protocol + 1))))
			awaitReadiness("200 ok")
		})
	}
}
