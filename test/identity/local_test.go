//go:build linux

package identity

import (
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// localPair is two operators with different owners on one host. Each has a state directory, which
// may be the same.
type localPair struct {
	w        *world
	a, b     *operator
	fa, fb   *stateDir
	ofA, ofB []types.NamespacedName
}

// everyLocalPair runs test for every pair of owners, with a shared state directory and with
// separate ones. With separate ones, the address pools overlap, which only the host can detect. The
// addresses are in 127.0.83.0/24.
func everyLocalPair(t *testing.T, test func(p *localPair)) {
	tier.Standard(t)
	for name, owners := range ownerPairs() {
		for _, shared := range []bool{true, false} {
			if !shared && owners[0].Installation != owners[1].Installation {
				// With separate directories, the owners make no difference, so one pair is enough.
				continue
			}
			t.Run(map[bool]string{true: "one folder, ", false: "two folders, "}[shared]+name, func(t *testing.T) {
				w := newEmptyWorld(t)
				port := int32(ports.Reserve(t))
				p := &localPair{w: w, fa: newStateDir(w, "127.0.83.16/28", port)}
				if p.fb = p.fa; !shared {
					p.fb = newStateDir(w, "127.0.83.16/29", port)
				}

				p.a = w.operator(settings{name: "A", owner: owners[0], cluster: w.cluster(), provider: p.fa.provider})
				p.b = w.operator(settings{name: "B", owner: owners[1], cluster: w.cluster(), provider: p.fb.provider})
				test(p)
			})
		}
	}
}

// serve creates two Proxies for each operator, and waits until they serve.
func (p *localPair) serve() {
	p.w.t.Helper()
	p.ofA = []types.NamespacedName{p.a.cluster.proxy("team", "exit-1", toPort(p.fa.port)), p.a.cluster.proxy("team", "exit-2", toPort(p.fa.port))}
	p.ofB = []types.NamespacedName{p.b.cluster.proxy("team", "exit-1", toPort(p.fb.port)), p.b.cluster.proxy("team", "exit-2", toPort(p.fb.port))}
	p.w.until("both serve", func() bool { return p.a.serves(p.ofA...) && p.b.serves(p.ofB...) })
}

func TestTwoInstallationsOnOneHost(t *testing.T) {
	everyLocalPair(t, func(p *localPair) {
		p.serve()
		before := p.fb.of(p.b.cluster, p.ofB...)
		left := p.fa.of(p.a.cluster, p.ofA[0])

		p.a.cluster.forceDelete(p.ofA[0])
		p.a.down = true
		p.w.rounds(manyRounds / 2)
		p.fa.untouched(left, "an orphan's own operator was away")

		p.a.start()
		p.a.cluster.edit(p.ofA[1], requestReplacement("now"))
		p.w.rounds(manyRounds / 2)
		p.a.cluster.delete(p.ofA[1])
		p.w.until("A's Proxies are gone", func() bool { return p.a.cluster.gone(p.ofA...) })
		p.w.rounds(manyRounds / 2)
		p.fb.untouched(before, "A lost its fleet")

		if len(p.a.collected) != 1 || len(p.b.collected) > 0 || !p.b.serves(p.ofB...) {
			p.w.t.Errorf("A collected %v, B %v:\n%s", p.a.collected, p.b.collected, p.w.describe())
		}
		if now := p.fb.records(); len(now) != len(before) {
			p.w.t.Errorf("there is %v, want what B has", now)
		}
	})
}

// With separate state directories, the same name is no conflict, because an ID refers only to its
// own directory.
func TestSameUIDOnOneHost(t *testing.T) {
	everyLocalPair(t, func(p *localPair) {
		ka := p.a.cluster.proxy("team", "exit", toPort(p.fa.port))
		p.w.until("A serves", func() bool { return p.a.serves(ka) })
		before := p.fa.of(p.a.cluster, ka)

		kb := p.b.cluster.proxy("team", "exit", toPort(p.fb.port), withUID(p.a.cluster.uid(ka)))
		if p.fa == p.fb {
			p.w.until("B conflicts", func() bool { return p.b.cluster.conflicts(kb) })
		} else {
			p.w.until("B serves", func() bool { return p.b.serves(kb) })
		}

		p.b.cluster.edit(kb, requestReplacement("now"))
		p.w.rounds(manyRounds / 2)
		p.b.cluster.delete(kb)
		p.w.until("B's Proxy is gone", func() bool { return p.b.cluster.gone(kb) })
		p.w.rounds(manyRounds / 2)
		p.fa.untouched(before, "B had its UID")
		if !p.a.serves(ka) {
			p.w.t.Errorf("A no longer serves:\n%s", p.w.describe())
		}
	})
}

// A record that is copied from X to the path of Y's record belongs to neither. That holds even if
// the name in it is corrected: the record then has all the ownership labels of an instance of X,
// but X's instance has another name.
func TestCopiedStateFile(t *testing.T) {
	for name, renamed := range map[string]bool{"as it is": false, "with its name mended": true} {
		t.Run(name, func(t *testing.T) {
			w := newEmptyWorld(t)
			f := newStateDir(w, "127.0.83.32/28", int32(ports.Reserve(t)))
			o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster(), provider: f.provider})
			x := o.cluster.proxy("team", "victim", toPort(f.port))
			w.until("X serves", func() bool { return o.serves(x) })
			before := f.of(o.cluster, x)

			y := o.cluster.proxy("team", "copy", toPort(f.port))
			text, err := os.ReadFile(f.file(o.cluster, x))
			must(t, err)
			if renamed {
				text = []byte(strings.ReplaceAll(string(text), nameIn(f.file(o.cluster, x)), nameIn(f.file(o.cluster, y))))
			}
			must(t, os.WriteFile(f.file(o.cluster, y), text, 0o600))

			w.rounds(manyRounds)
			if left, err := os.ReadFile(f.file(o.cluster, y)); err != nil || string(left) != string(text) || !o.cluster.conflicts(y) {
				t.Errorf("the copy is to be left alone and Y to conflict (%v):\n%s", err, w.describe())
			}

			o.cluster.delete(y)
			w.until("Y is gone", func() bool { return o.cluster.gone(y) })
			w.rounds(manyRounds / 2)
			f.untouched(before, "its record was copied")
			if !o.serves(x) || len(o.collected) > 0 {
				t.Errorf("collected %v:\n%s", o.collected, w.describe())
			}

			o.cluster.delete(x)
			w.until("X is gone", func() bool { return o.cluster.gone(x) })
			w.rounds(manyRounds)
			if left := f.records(); len(left) != 1 || len(o.collected) > 0 {
				t.Errorf("there is %v, want the copy alone; collected %v", left, o.collected)
			}
		})
	}
}

// nameIn returns the instance's name in the path of its record.
func nameIn(path string) string {
	return strings.TrimSuffix(path[strings.LastIndexByte(path, '/')+1:], ".json")
}
