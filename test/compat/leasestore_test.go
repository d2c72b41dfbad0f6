package compat

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

var samples = flag.String("samples", "", "write samples of the stored formats to this directory")

// storeSample is what the clients of a stored ledger know about it, such as the IDs of their leases.
type storeSample struct {
	Epoch  string
	Leases map[string]string
	// Exit describes the vendor's exit that the session "exit" has. It is empty for releases
	// without rotating proxies.
	Exit string `json:",omitempty"`
	// GatewayBan says that the store has a ban that a gateway may lift. It is false for releases
	// without such bans.
	GatewayBan bool `json:",omitempty"`
	valkeyDump
}

// valkeyDump is the content of a Valkey server. It is used instead of an RDB file, because a server
// cannot read the RDB files of every other server.
type valkeyDump struct {
	Commands [][]any `json:",omitempty"`
	// Binary has the values that a JSON string cannot hold, by key.
	Binary map[string][]byte `json:",omitempty"`
}

func dump(t *testing.T, server *valkeytest.Server) valkeyDump {
	d := valkeyDump{Binary: map[string][]byte{}}
	for _, key := range server.Client.Keys(t.Context(), "*").Val() {
		for field, value := range server.Client.HGetAll(t.Context(), key).Val() {
			d.Commands = append(d.Commands, []any{"HSET", key, field, value})
		}
		value, err := server.Client.Get(t.Context(), key).Result()
		switch {
		case err != nil: // it is a hash
		case utf8.ValidString(value):
			d.Commands = append(d.Commands, []any{"SET", key, value})
		default:
			d.Binary[key] = []byte(value)
		}
	}
	return d
}

// serve starts a Valkey with this content.
func (d valkeyDump) serve(t *testing.T) *valkeytest.Server {
	server := valkeytest.New(t, "")
	for _, command := range d.Commands {
		server.Do(t, command...)
	}
	for key, value := range d.Binary {
		server.Do(t, "SET", key, value)
	}
	return server
}

func fillStore(t *testing.T, s store.Store) storeSample {
	l := startLedger(t, s, century)
	defer l.stop()
	sample := storeSample{Leases: l.fill(), Epoch: l.Epoch(), GatewayBan: true}
	granted, err := l.Get(sample.Leases["exit"], principal)
	must(t, err)
	sample.Exit = describeExit(granted)
	return sample
}

// describeExit returns the name of the exit of a lease, the user name that the vendor sees, and the
// end of its ID.
func describeExit(l lease.Lease) string {
	if l.Exit == nil {
		return "none"
	}
	login := l.Proxy.Rotating.Finish(proxyspec.Proxy{Username: "customer"}, l.Exit.Exit)
	return fmt.Sprint(l.Exit.Name, " ", login.Username, " ", l.Exit.Expires.UTC().Format(time.RFC3339))
}

func writeSample(t *testing.T, name string, sample any) {
	writeJSON(t, filepath.Join(*samples, name), sample)
}

func writeJSON(t *testing.T, path string, value any) {
	text, err := json.MarshalIndent(value, "", " ")
	must(t, err)
	must(t, os.WriteFile(path, append(text, '\n'), 0o644))
}

func valkeyStore(server *valkeytest.Server) store.Store {
	return valkey.New(valkey.Config{Addresses: []string{server.Address}}, "sample")
}

func TestLeaseStores_WriteSamples(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}

	writeSample(t, "leases-file.json", fillStore(t, file.New(filepath.Join(*samples, "leases.db"))))

	server := valkeytest.New(t, "")
	sample := fillStore(t, valkeyStore(server))
	sample.valkeyDump = dump(t, server)
	writeSample(t, "leases-valkey.json", sample)
}

func TestFileStore_OpensWhole(t *testing.T) {
	eachRelease(t, "leases.db", func(t *testing.T, r release) {
		checkStore(t, file.New(r.copyOf(t, "leases.db")), decode[storeSample](t, r.file("leases-file.json")))
	})
}

func TestValkeyStore_OpensWhole(t *testing.T) {
	eachRelease(t, "leases-valkey.json", func(t *testing.T, r release) {
		sample := decode[storeSample](t, r.file("leases-valkey.json"))
		checkStore(t, valkeyStore(sample.serve(t)), sample)
	})
}

// restored is a ledger that has loaded a sample.
type restored struct {
	*ledger
	ids map[string]string
}

// checkStore checks that s has all the state that ledger.fill has created. Some steps change the
// ledger, so their order matters.
func checkStore(t *testing.T, s store.Store, sample storeSample) {
	l := restored{startLedger(t, s, 0), sample.Leases}
	l.clock.Step(time.Hour)
	l.want("the epoch", l.Epoch(), sample.Epoch)

	l.checkLeases()
	if id := sample.Leases["renewed"]; id != "" {
		l.checkRenewedLease(id)
	}
	if sample.GatewayBan {
		l.checkGatewayBan()
	}
	l.checkCooldowns()
	l.checkBans()
	l.checkRepeatedRequests()
	l.checkDormantSessions()
	l.checkLateReport()
	if sample.Exit != "" {
		l.checkVendorSessions(sample.Exit)
	}
	l.checkHold()
}

func (l restored) want(what string, got, want any) {
	l.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		l.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (l restored) wantRejected(what string, req lease.Request, want error) {
	l.t.Helper()
	if _, err := l.Acquire(l.t.Context(), req); !errors.Is(err, want) {
		l.t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func (l restored) checkLeases() {
	for name, want := range map[string][2]string{"keyed": {"plain"}, "session": {"plain", "live"}, "banned": {"banned"}, "external": {"vendor"}} {
		got, err := l.Get(l.ids[name], principal)
		if err != nil {
			l.t.Errorf("the lease %q: %v", name, err)
			continue
		}
		l.want("the lease "+name, []any{got.Proxy.Key.Name, got.Session, got.Target, got.Start, got.ExpiresAt, got.TTL},
			[]any{want[0], want[1], site, sampleTime(), sampleTime().Add(century), century})
	}

	for name, want := range map[string]error{"released": lease.ErrUnknownLease, "retired": lease.ErrUnknownLease, "gone": lease.ErrProxyGone} {
		if _, err := l.Get(l.ids[name], principal); !errors.Is(err, want) {
			l.t.Errorf("the lease %q: got %v, want %v", name, err, want)
		}
	}

	l.want("the slots that a gateway has yet to release", l.LiveOn(l.key("capped")), 1)
	l.want("the leases that a drain waits for", l.Withdraw(l.key("plain")), 1)
	l.Readmit(l.key("plain"))

	extended, err := l.ReportGateway(l.t.Context(), lease.GatewayReport{Gateway: "gateway", Extend: map[string]time.Duration{l.ids["session"]: time.Hour}})
	must(l.t, err)
	l.want("the leases that the gateway can extend", len(extended), 1)
}

func (l restored) checkRenewedLease(id string) {
	got, err := l.Get(id, principal)
	must(l.t, err)
	l.want("the ends of a renewed lease for its gateway and its principal", []time.Time{got.GatewayUntil, got.ExpiresAt},
		[]time.Time{sampleTime().Add(century / 2), sampleTime().Add(century)})
}

func (l restored) cooldowns(target string) (out []string) {
	page, _ := l.Cooldowns(lease.CooldownQuery{Keep: func(*fleet.Proxy) bool { return true }, Target: target, Limit: 100})
	for _, c := range page {
		out = append(out, fmt.Sprint(c.Proxy.Key.Name, " ", c.Target, " ", c.Result, " ", c.Until.UTC().Year()))
	}
	return out
}

func (l restored) checkGatewayBan() {
	l.want("the cooldown after a gateway's ban", l.cooldowns(liftedSite), []string{"slow lifted.example banned 2129"})
	_, err := l.ReportGateway(l.t.Context(), lease.GatewayReport{Gateway: "gateway", Uncounted: true, Lifted: l.gatewayBans()})
	must(l.t, err)
	l.want("the cooldowns after the gateway has lifted its ban", len(l.cooldowns(liftedSite)), 0)
}

// checkCooldowns also expects the proxies named "-twin". Each is in cooldown because it shares its
// exit with another proxy: an address in one case, and a hash of credentials in the other.
func (l restored) checkCooldowns() {
	l.want("the cooldowns", l.cooldowns(""), []string{
		"banned shop.example banned 2129", "banned-twin shop.example banned 2129", "plain other.example rate_limited 2129",
		"vendor shop.example rate_limited 2129", "vendor-twin shop.example rate_limited 2129",
	})
}

func (l restored) checkBans() {
	_, uses := l.Observe(named("pool"), []string{"banned", "banned-twin"})
	l.want("the bans of a proxy", uses[0].Bans, 1)
	l.want("the start of the ban of an exit", uses[1].ExitBannedSince, sampleTime())

	must(l.t, l.Report(l.t.Context(), l.ids["banned"], lease.Report{Principal: principal, Result: lease.ResultBanned}))
	_, uses = l.Observe(named("pool"), []string{"banned"})
	l.want("the bans after a second report on the same lease", uses[0].Bans, 1)
}

func (l restored) checkRepeatedRequests() {
	for name, mismatch := range map[string]error{"keyed": lease.ErrKeyReused, "session": lease.ErrSessionMismatch} {
		req := requests()[name]
		again, err := l.Acquire(l.t.Context(), req)
		must(l.t, err)
		l.want("the lease of the repeated request "+name, again.ID, l.ids[name])
		req.Body[0]++
		req.Session.Selector[0]++
		l.wantRejected("the changed request "+name, req, mismatch)
	}
}

func (l restored) checkDormantSessions() {
	l.want("the last lease of an ended session", l.SessionLease(principal, "ended"), l.ids["released"])
	next, err := l.Acquire(l.t.Context(), requests()["released"])
	must(l.t, err)
	l.want("the proxy of an ended session, which has left the fast one", next.Proxy.Key.Name, "slow")

	lost := requests()["gone"]
	lost.Session.Strict = true
	l.wantRejected("a strict session whose proxy is gone", lost, lease.ErrSessionLost)
	lost.Session.Strict = false
	lost.Target = ""
	lost.Selector = map[string]string{"name": "fast"}
	next, err = l.Acquire(l.t.Context(), lost)
	must(l.t, err)
	l.want("the target of that session after its move", next.Target, site)
}

func (l restored) checkLateReport() {
	must(l.t, l.Report(l.t.Context(), l.ids["gone"], lease.Report{Principal: principal, Result: lease.ResultBanned, Target: "late.example"}))
	l.want("the cooldowns after a report on a proxy that is gone", l.cooldowns("late.example"), []string{"gone-twin late.example banned 2129"})
}

func (l restored) checkVendorSessions(exit string) {
	again, err := l.Acquire(l.t.Context(), requests()["exit"])
	must(l.t, err)
	l.want("the lease of a vendor's session", again.ID, l.ids["exit"])
	l.want("the exit of that session", describeExit(again), exit)

	spent := requests()["spent"]
	spent.Session.Strict = true
	l.wantRejected("a strict session whose exit was banned", spent, lease.ErrSessionLost)
}

func (l restored) checkHold() {
	var refused *lease.NoMatchError
	if _, err := l.Acquire(l.t.Context(), requests()["retired"]); !errors.As(err, &refused) {
		l.t.Errorf("a capped proxy during the startup hold: got %v, want no match", err)
	}

	l.clock.Step(century)
	_, err := l.Acquire(l.t.Context(), requests()["retired"])
	must(l.t, err)
}
