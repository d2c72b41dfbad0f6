package teams

import (
	"context"
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	controlplane.Main(m)
}

const (
	key        = "the-key-of-the-operator-0123456789"
	objectName = "egress-proxies"
	head       = "objectName: " + objectName + "\napi: http://api.system.svc:8090\n"
)

// rig is a running Roster with its two files.
type rig struct {
	*testing.T
	*Roster
	dir   string
	clock *clocktesting.FakeClock

	mu     sync.Mutex
	logged strings.Builder
}

func newRig(t *testing.T, teams, tokens string) *rig {
	r := &rig{T: t, dir: t.TempDir(), clock: clocktesting.NewFakeClock(time.Now())}
	others, err := tokenfile.Load(r.write("tokens.yaml", "tokens: "+tokens), "", r.clock, r.logger())
	r.must(err)
	r.Roster, err = Load(RosterOptions{Path: r.setTeams(teams), Key: key, Others: others, Clock: r.clock, Log: r.logger()})
	r.must(err)

	r.run(others.Start)
	r.run(r.Start)
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// run calls start until the test ends.
func (r *rig) run(start func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { _ = start(r.Context()) })
	r.Cleanup(running.Wait)
}

func (r *rig) logger() logr.Logger {
	return funcr.New(func(_, line string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.logged.WriteString(line + "\n")
	}, funcr.Options{})
}

func (r *rig) log() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logged.String()
}

// write replaces a file atomically, as the kubelet does.
func (r *rig) write(name, text string) string {
	r.Helper()
	path := filepath.Join(r.dir, name)
	r.must(os.WriteFile(path+".new", []byte(text), 0o600))
	r.must(os.Rename(path+".new", path))
	return path
}

func (r *rig) setTeams(teams string) string { return r.write("teams.yaml", head+"teams: "+teams) }

// until advances the clock until the condition holds.
func (r *rig) until(what string, condition func() bool) {
	r.Helper()
	eventually.True(r.T, what, func() bool {
		r.clock.Step(interval)
		return condition()
	})
}

// nameOf returns the name of a token's principal, or "" if the token is not valid.
func (r *rig) nameOf(token string) string {
	p, _ := r.Principal(sha256.Sum256([]byte(token)))
	return p.Name
}

func tokenOf(namespace string, generation int32) string {
	return tokenlist.Team{Name: namespace, Namespace: namespace, Generation: generation}.Token(key)
}
