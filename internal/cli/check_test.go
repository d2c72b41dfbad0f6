package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// checkCommand writes a list with an entry for each user, and returns the command that checks it.
// respond is the proxy, and forwards nothing.
func checkCommand(t *testing.T, users string, respond func(w http.ResponseWriter, host, user string)) string {
	isolate(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
		respond(w, r.Host, strings.TrimSuffix(string(login), ":zzz"))
	}))
	t.Cleanup(proxy.Close)

	var list strings.Builder
	for user := range strings.FieldsSeq(users) {
		fmt.Fprintf(&list, "%s:%s:zzz\n", proxy.Listener.Addr(), user)
	}
	fmt.Fprintf(&list, "socks4://user:zzz@%s\n", proxy.Listener.Addr())
	return "check --timeout=5m --probe-url=http://probe.test/ " + writeFile(t, t.TempDir(), "list.txt", list.String())
}

func TestCheck_PrintsCausesAndWritesTheWorkingEntries(t *testing.T) {
	check := checkCommand(t, "good wrong", func(w http.ResponseWriter, host, user string) {
		switch {
		case user != "good":
			w.WriteHeader(http.StatusProxyAuthRequired)
		case strings.HasPrefix(host, "unpaid.test"):
			w.WriteHeader(http.StatusPaymentRequired)
		case host != "probe.test":
			w.WriteHeader(http.StatusBadGateway)
		}
	})

	good := writeFile(t, t.TempDir(), "good.txt", "")
	os.Chmod(good, 0o644)
	runSteps(t, nil, []step{
		{check, 0, `\n1 +127.0.0.1:\d+ +Working +\d+ms +-\n2 .* Failing .*rejected the credentials.*in the list\n3 +- +Invalid .*scheme`},
		{check, 0, `^3 entries: 1 failing, 1 invalid, 1 working[^z]*$`},
		{check + " -o json", 0, `^[^z]*"reason": "ProxyAuthFailed"[^z]*$`},
		{check + " --observe-exit", 0, `names no IP address`},
		{check + " --write-working " + good, 0, `Wrote`},
		{check + " --write-working " + good + ".json", 0, `Wrote`},
		{check + " --probe-url=http://down.test/ --write-working " + good, exit.Failed, `no entry works.*--probe-url`},
		{check + " --probe-url=http://unpaid.test/", exit.Failed, `no entry works\n`},
		{check + " --probe-url=https://unpaid.test/", exit.Failed, `no entry works\n`},
		{"check --probe-url=http://probe.test/ " + good, 0, `^1 entry: 1 working`},
		{"check --probe-url=http://probe.test/ " + good + ".json", 0, `^1 entry: 1 working`},
		{check + " --write-working " + good + "/below", exit.Invalid, `cannot create`},
		{check + " --write-working " + t.TempDir(), exit.Invalid, `regular file`},
		{check + " http://u:zzz@shop.test/", exit.Invalid, `^[^z]*no credentials[^z]*$`},
		{check + " http://shop.test/ --rate=fast", exit.Invalid, `--rate must`},
		{"check --probe-url=http://probe.test/ " + good + " --write-working " + good, exit.Invalid, `another file`},
		{check + " --rate=1/s", exit.Invalid, `needs the URL`},
		{check + " --concurrency=0", exit.Invalid, `--concurrency must`},
		{check + " --timeout=0", exit.Invalid, `--timeout must`},
		{"check - --observe-exit", exit.Invalid, `needs a --probe-url`},
		{"check", exit.Invalid, `give one list`},
	})

	if info, err := os.Stat(good); err != nil || info.Mode() != 0o600 {
		t.Errorf("the list is not private: %v, %v", info, err)
	}
}

func TestCheck_TakesOneProxyInPlaceOfAList(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") == "" {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	}))
	t.Cleanup(proxy.Close)

	address := proxy.Listener.Addr().String()
	t.Setenv("EGRESS_LIST_PROXY", "http://user:zzz@"+address)
	const check = "check --timeout=5m --probe-url=http://probe.test/ --proxy "
	runSteps(t, nil, []step{
		{check + "env", 0, `^[^z]*\n1 +127.0.0.1:\d+ +Working [^z]*$`},
		{check + "env http://shop.test/ -o json", 0, `"status": 200`},
		{check + "http://user:zzz@" + address, 0, `^Warning: ps shows the credentials[^z]*$`},
		{check + address, exit.Failed, `no entry works`},
		{check + "socks4://user:zzz@" + address, exit.Invalid, `^[^z]*scheme[^z]*$`},
		{check + "env list.txt", exit.Invalid, `takes the place of the list`},
		{check + "env --proxy env", exit.Invalid, `takes one proxy`},
	})
}

func TestCheck_SaysHowASiteTreatsEachEntry(t *testing.T) {
	var requests atomic.Int32
	check := checkCommand(t, "good limited banned challenged broken cut", func(w http.ResponseWriter, host, user string) {
		if host != "shop.test" {
			return
		}

		requests.Add(1)
		switch user {
		case "limited":
			w.Header().Set("Retry-After", "30")
			w.WriteHeader(http.StatusTooManyRequests)
		case "banned":
			w.WriteHeader(http.StatusForbidden)
		case "challenged":
			io.WriteString(w, "<html><title>Pardon Our Interruption</title></html>")
		case "broken":
			w.WriteHeader(http.StatusInternalServerError)
		case "cut":
			w.Header().Set("Content-Length", "100")
		default:
			io.WriteString(w, "<html>sorry</html>")
		}
	}) + " http://shop.test/"

	rules, _, _ := epx("create site shop.test --banned-text sorry --rate 900/s --dry-run")
	runSteps(t, nil, []step{
		{
			check + " --rate=1000/s", 0,
			`Served +-\n.*Limited +status 429.*30s\n.*Blocked +status 403\n.*Blocked .*\n.*Error +status 500\n.*Error .*reading the body\n`,
		},
		{
			check + " -f " + writeFile(t, t.TempDir(), "site.yaml", rules),
			exit.Failed, `(?s)at 900/s.*serves no entry.*Blocked +rules\[0\]`,
		},
	})

	if got := requests.Load(); got != 12 {
		t.Errorf("two checks of six entries have sent %d requests", got)
	}
}

func TestCheck_ShowsExits(t *testing.T) {
	var next atomic.Int32
	check := checkCommand(t, "one twin own rotating", func(w http.ResponseWriter, _, user string) {
		switch user {
		case "own":
			io.WriteString(w, "ip=192.0.2.2\nloc=NL\n")
		case "rotating":
			fmt.Fprint(w, "198.51.100.", next.Add(1))
		default:
			io.WriteString(w, `{"ip": "192.0.2.1", "country": "Germany"}`)
		}
	})

	runSteps(t, nil, []step{{
		check + " --observe-exit", 0,
		`(?s)fixed exits: 2.*(192.0.2.1 +de +shared.*){2}192.0.2.2 +nl +unique.*198.51.100.1 +- +rotating`,
	}})
}

func TestCheck_SaysThatAnExitIsUnconfirmedIfItsRepeatsAreRejected(t *testing.T) {
	var requests atomic.Int32
	check := checkCommand(t, "limited", func(w http.ResponseWriter, _, _ string) {
		if requests.Add(1)%2 == 0 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		io.WriteString(w, "ip=192.0.2.1\nloc=DE\n")
	})

	runSteps(t, nil, []step{
		{
			check + " --observe-exit", 0,
			`(?s)fixed exits: 0.*1 entry has no confirmed exit, because .* status 429.*192.0.2.1 +- +unconfirmed`,
		},
		{check + " --observe-exit -o json", 0, `"exitUnconfirmed": ?true`},
	})
}

func TestCheck_RepeatsFailuresThatItsOwnLoadHasCaused(t *testing.T) {
	const entries, triesPerProbe = 20, 3
	var users strings.Builder
	for n := range entries {
		fmt.Fprint(&users, " user", n)
	}

	var requests atomic.Int32
	check := checkCommand(t, users.String(), func(w http.ResponseWriter, _, _ string) {
		if requests.Add(1) <= entries*triesPerProbe {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	runSteps(t, nil, []step{{check, 0, `20 working`}})
}
