package lease

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// state describes everything about a ledger that a restart must keep, for the leases with the given IDs.
func state(l *Ledger, ids []string) map[string]string {
	out := map[string]string{"epoch": l.Epoch()}
	for _, id := range ids {
		_, err := l.Get(id, "crawler")
		out["get "+id] = fmt.Sprint(err)
	}

	cooldowns, _ := l.Cooldowns(CooldownQuery{Keep: func(*fleet.Proxy) bool { return true }, Limit: 1000})
	for _, c := range cooldowns {
		out["cooldown "+c.Proxy.Key.Name+" "+c.Target] = fmt.Sprint(c.Result, c.Until.Unix())
	}

	_, uses := l.Observe(types.NamespacedName{Namespace: "ns"}, []string{"a", "b", "c"})
	for i, u := range uses {
		out[fmt.Sprint("use ", i)] = fmt.Sprint(u.Load, u.Bans, u.ExitBannedSince.Unix())
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	for id, r := range l.leases.byID {
		out["lease "+id] = fmt.Sprint(r.proxy, releasedKey(r.account.key), r.target, r.start.Unix(),
			r.expires.Unix(), r.ttl, r.key, r.body, r.gateways, r.direct, r.retired, l.leases.byKey[r.key] == r)
	}

	for _, s := range l.sessions.byName {
		out["session "+s.id] = fmt.Sprint(s.selector, s.target, s.lastID, s.lease != nil, s.left, s.lostUntil.Unix())
	}
	for _, id := range ids {
		if a, left := l.leases.ended.find(id, "crawler", l.last); a != nil {
			out["ended "+id] = fmt.Sprintf("%v %v {crawler %s %d}", releasedKey(a.key), a.exits, left.target, left.how)
		}
	}
	return out
}

// releasedKey has the fields of k that are stored, so that it prints as in the fixtures. A
// certificate is never part of a key.
func releasedKey(k fleet.LeaseKey) any {
	type endpoint struct {
		scheme, host string
		port         int32
	}

	return struct {
		uid      string
		attempt  int64
		endpoint endpoint
	}{k.UID, k.Attempt, endpoint{k.Endpoint.Scheme, k.Endpoint.Host, k.Endpoint.Port}}
}

func bought(p *fleet.Proxy) {
	external("vendor.test")(p)
	p.Credentials = &provider.Credentials{Username: "customer", Password: "hunter2", Revision: "1"}
}

func TestRestore_ASuccessorHasTheSameState(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		f, ctx := newStoredFixture(rt, inFile(t.TempDir())), context.Background()
		f.change = func(o *Options) { o.CooldownWindow = 200 * time.Second }
		keys := []fleet.LeaseKey{
			f.put("a", withCap(2), exitAt("192.0.2.1")), f.put("b", exitAt("192.0.2.1")), f.put("c", bought),
		}
		f.start(false)
		defer f.crash()

		f.awaitStore(true)
		ids := []string{"unknown"}
		pick := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(rt, label) }
		ttl := func() time.Duration { return time.Duration(rapid.IntRange(60, 300).Draw(rt, "ttl")) * time.Second }
		report := func() Report {
			return Report{
				Principal: "crawler", Result: Result(pick("result", "banned", "rate_limited")),
				Target: pick("target", "", "x.example", "y.example"),
			}
		}

		restart := func(*rapid.T) {
			state(f.ledger, ids) // reading a lease whose proxy has gone ends it
			before := state(f.ledger, ids)
			f.shutDown()
			f.start(false)
			if diff := cmp.Diff(before, state(f.ledger, ids)); diff != "" {
				rt.Fatalf("the state differs (-before +after):\n%s", diff)
			}
		}

		// Most operations can be refused, and the state is compared whatever they did.
		rt.Repeat(map[string]func(*rapid.T){
			"acquire": func(*rapid.T) {
				req := ask(pick("target", "", "x.example"))
				req.TTL, req.Key, req.Body, req.Gateway = ttl(), pick("key", "",
					"k"), [32]byte{1}, pick("gateway", "", "g")
				req.Session = Session{ID: pick("session", "", "s", "t"), Selector: [16]byte{2}}
				if l, err := f.ledger.Acquire(ctx, req); err == nil {
					ids = append(ids, l.ID)
				}
			},
			"renew":   func(*rapid.T) { _, _ = f.ledger.Renew(ctx, pick("id", ids...), "crawler", ttl()) },
			"release": func(*rapid.T) { _ = f.ledger.Release(pick("id", ids...), "crawler") },
			"report":  func(*rapid.T) { _ = f.ledger.Report(ctx, pick("id", ids...), report()) },
			"clear": func(*rapid.T) {
				_ = f.ledger.ClearCooldowns(ctx, rapid.SampledFrom(keys).Draw(rt, "proxy"),
					pick("target", "", "x.example"))
			},
			"end": func(*rapid.T) { _ = f.ledger.EndSession(ctx, "crawler", pick("session", "s", "t")) },
			"gateway": func(*rapid.T) {
				_, _ = f.ledger.ReportGateway(ctx, GatewayReport{
					Gateway: "g", Release: []string{pick("id", ids...)},
					Extend: map[string]time.Duration{pick("id", ids...): ttl()},
				})
			},
			"replace": func(*rapid.T) {
				keys[1] = f.put("b", attempt(keys[1].Attempt+1), exitAt(pick("exit", "192.0.2.1", "192.0.2.2")))
			},
			"wait":    func(*rapid.T) { f.clock.Step((ttl() / 3).Truncate(time.Second)) },
			"restart": restart,
		})
		restart(rt)
	})
}

var updateStored = flag.Bool("update-stored", false,
	"write the fixtures of a new format version; never change those of a released one")

// The fixtures were written by format version 1. Every later version must load them.
func TestRestore_LoadsFormatVersion1(t *testing.T) {
	t.Parallel()
	const fixtures = "testdata/stored/1/"
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		if *updateStored {
			writeFixture(t, inFile(fixtures), fixtures+"file.want.json")
		}
		wantErr(t, "copying", os.CopyFS(dir, os.DirFS(fixtures)), nil)
		checkFixture(t, inFile(dir), fixtures+"file.want.json")
	})

	t.Run("valkey", func(t *testing.T) {
		t.Parallel()
		server := valkeytest.New(t, "")
		open := func() store.Store { return valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test") }

		// The dump is a list of commands, because one server cannot read the RDB files of every other.
		var commands [][]any
		if *updateStored {
			writeFixture(t, open, fixtures+"valkey.want.json")
			for _, key := range server.Client.Keys(t.Context(), "*").Val() {
				for field, value := range server.Client.HGetAll(t.Context(), key).Val() {
					commands = append(commands, []any{"HSET", key, field, value})
				}
				if value, err := server.Client.Get(t.Context(), key).Result(); err == nil {
					commands = append(commands, []any{"SET", key, value, "EX", "3600"})
				}
			}

			writeJSON(t, fixtures+"valkey.json", commands)
			server.Do(t, "FLUSHALL")
		}

		readJSON(t, fixtures+"valkey.json", &commands)
		for _, command := range commands {
			server.Do(t, command...)
		}
		checkFixture(t, open, fixtures+"valkey.want.json")
	})
}

const century = 100 * 365 * 24 * time.Hour

func fixtureFleet(t *testing.T, open func() store.Store) *storedFixture {
	f := newStoredFixture(t, open)
	f.change = func(o *Options) { o.CooldownWindow, o.MaxLifetime = century, century }
	f.put("a", withCap(5), exitAt("192.0.2.1"), kind("a"))
	f.put("b", exitAt("192.0.2.1"), kind("b"))
	f.put("c", bought, kind("c"))
	f.start(false)
	t.Cleanup(f.crash)
	return f
}

type fixtureState struct {
	IDs   []string
	State map[string]string
}

func writeFixture(t *testing.T, open func() store.Store, path string) {
	f, ids := fixtureFleet(t, open), []string{}
	for _, change := range []func(*Request){
		func(r *Request) { r.Key, r.Body = "key", [32]byte{1} },
		func(r *Request) { r.Session, r.Gateway = Session{ID: "kept", Selector: [16]byte{2}}, "gateway" },
		func(r *Request) { r.Session.ID = "ended" },
		func(r *Request) { r.Selector["kind"] = "c" },
	} {
		req := askKind("a")
		req.TTL = century
		change(&req)
		ids = append(ids, f.acquire(t, req).ID)
	}

	wantErr(t, "ending a session", f.ledger.EndSession(t.Context(), "crawler", "ended"), nil)
	for _, id := range ids[2:] {
		wantErr(t, "reporting",
			f.ledger.Report(t.Context(), id, Report{Principal: "crawler", Result: ResultBanned}), nil)
	}
	writeJSON(t, path, fixtureState{ids, state(f.ledger, ids)})
	f.shutDown()
}

func checkFixture(t *testing.T, open func() store.Store, path string) {
	var want fixtureState
	readJSON(t, path, &want)
	if diff := cmp.Diff(want.State, state(fixtureFleet(t, open).ledger, want.IDs)); diff != "" {
		t.Errorf("the state differs (-want +got):\n%s", diff)
	}
}

func writeJSON(t *testing.T, path string, v any) {
	data, err := json.MarshalIndent(v, "", " ")
	wantErr(t, path, err, nil)
	wantErr(t, path, os.WriteFile(path, append(data, '\n'), 0o600), nil)
}

func readJSON(t *testing.T, path string, v any) {
	data, err := os.ReadFile(path)
	wantErr(t, path, err, nil)
	wantErr(t, path, json.Unmarshal(data, v), nil)
}

func TestStored_NothingAllowsGuessingAPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := fixtureFleet(t, inFile(dir))
	f.report(t, f.acquire(t, askKind("c")), "")
	f.shutDown()
	data, err := os.ReadFile(filepath.Join(dir, "leases.db"))
	if wantErr(t, "reading", err, nil); !strings.Contains(string(data), "shop.example") {
		t.Fatal("the file lacks the lease")
	}

	for _, secret := range []string{"customer", "hunter2", f.fleet.Get(name("c")).ExitKeys()[1].ID} {
		if strings.Contains(string(data), secret) {
			t.Errorf("the file contains %s", secret)
		}
	}
}
