// Package teams gives the crawlers of a namespace their access. A Roster adds the teams to the API's
// principals, and a Publisher keeps each team's Secret and ConfigMap filled.
//
// A team can change those two objects, so the operator never reads their data. It derives everything
// from its key and the teams file, and can therefore write the same values again after a prune or a
// restore.
package teams

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

// settle is how long the file must stay unchanged before it is used, because an entry that is cut
// off before its selector or its generation is still valid.
const settle = time.Second

// RosterOptions configure a Roster.
type RosterOptions struct {
	// Path is the path of the teams file.
	Path string
	// Key is the secret from which the tokens are derived.
	Key string
	// Others are the principals of the token file, or nil.
	Others server.Tokens
	Clock  clock.WithTicker
	Log    logr.Logger
}

// Roster holds the teams together with the principals of the token file. It implements
// server.Tokens, and is safe for concurrent use.
type Roster struct {
	o       RosterOptions
	watcher filewatch.Watcher
	now     atomic.Pointer[snapshot]

	// mu guards the fields below, and orders the changes of now.
	mu sync.Mutex
	// file is the content of the teams file that is in use.
	file tokenlist.Teams
	// fileProblem is what is wrong with the latest content of the file.
	fileProblem error
}

// snapshot is the immutable state of a Roster.
type snapshot struct {
	// teams has only the entries that have a token.
	teams      tokenlist.Teams
	principals map[[sha256.Size]byte]server.Principal
	problem    error
	// replaced is closed when the next snapshot is in use.
	replaced chan struct{}
}

// Load reads the teams file, and fails only if it cannot. Invalid entries are logged and left out,
// because one team's mistake must not take the API from everybody at the next restart.
func Load(o RosterOptions) (*Roster, error) {
	data, err := filewatch.Read(o.Path, tokenlist.MaxBytes)
	if err != nil {
		return nil, err
	}

	r := &Roster{o: o}
	r.watcher = filewatch.Watcher{
		Path: o.Path, Limit: tokenlist.MaxBytes, Clock: o.Clock, Settle: settle, Known: data, Changed: r.reload,
	}
	r.file, r.fileProblem = tokenlist.ParseTeams(data)
	r.update()
	return r, nil
}

// merge gives each team its token. The token file keeps a name that both have: two principals with
// one name would share their leases, sessions and requests.
func merge(file tokenlist.Teams, key string, others map[[sha256.Size]byte]server.Principal) *snapshot {
	s := &snapshot{teams: file, principals: map[[sha256.Size]byte]server.Principal{}, replaced: make(chan struct{})}
	taken := map[string]bool{}
	for _, p := range others {
		taken[p.Name] = true
	}

	s.teams.Entries = nil
	for _, t := range file.Entries {
		if taken[t.Name] {
			s.problem = errors.Join(s.problem, fmt.Errorf(
				"the team in the namespace %s has no token, because the token file also has the name %q; rename one of them", t.Namespace, t.Name))
			continue
		}
		s.teams.Entries = append(s.teams.Entries, t)
		s.principals[sha256.Sum256([]byte(t.Token(key)))] = server.Principal(t.Principal)
	}
	maps.Copy(s.principals, others)
	return s
}

// update makes a new snapshot from the current teams and the current token file.
func (r *Roster) update() {
	r.mu.Lock()
	defer r.mu.Unlock()

	var others map[[sha256.Size]byte]server.Principal
	if r.o.Others != nil {
		others = r.o.Others.All()
	}
	next := merge(r.file, r.o.Key, others)
	next.problem = errors.Join(r.fileProblem, next.problem)

	previous := r.now.Swap(next)
	if previous != nil {
		close(previous.replaced)
	}
	if next.problem != nil && (previous == nil || fmt.Sprint(previous.problem) != next.problem.Error()) {
		r.o.Log.Error(next.problem, "the teams file cannot be used in full", "file", r.o.Path, "teams", len(next.teams.Entries))
	}
}

// reload takes a new content of the file. If that is invalid, the previous teams stay in use.
func (r *Roster) reload(data []byte, err error) {
	var file tokenlist.Teams
	if err == nil {
		file, err = tokenlist.ParseTeams(data)
	}

	r.mu.Lock()
	if r.fileProblem = err; err == nil {
		r.file = file
		r.o.Log.Info("the teams file was reloaded", "file", r.o.Path, "teams", len(file.Entries))
	}
	r.mu.Unlock()
	r.update()
}

// Start follows the teams file and the token file until ctx ends.
func (r *Roster) Start(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	if r.o.Others != nil {
		following.Go(func() { r.followOthers(ctx) })
	}
	return r.watcher.Run(ctx)
}

func (r *Roster) followOthers(ctx context.Context) {
	for {
		changed := r.o.Others.Changed()
		r.update()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// NeedLeaderElection returns false, so that standby replicas know the teams too.
func (r *Roster) NeedLeaderElection() bool { return false }

// Principal implements server.Tokens.
func (r *Roster) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	p, ok := r.All()[hash]
	return p, ok
}

// All implements server.Tokens.
func (r *Roster) All() map[[sha256.Size]byte]server.Principal { return r.now.Load().principals }

// Changed implements server.Tokens.
func (r *Roster) Changed() <-chan struct{} { return r.now.Load().replaced }

// Accepted reports whether every entry of the latest teams file is in use. It does not block.
func (r *Roster) Accepted() bool { return r.now.Load().problem == nil }
