package proxy

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// sharedLists batches the provider list calls that deleted Proxies need before their finalizers are
// removed.
//
// A Proxy signs up once its instance is confirmed to be gone, and only accepts a list that starts
// after that. The first list starts immediately. While deletions keep coming, the pause between
// lists doubles up to a limit, and each list serves all Proxies that have signed up. A reconcile
// never blocks on a list call that another reconcile is making.
type sharedLists struct {
	mu        sync.Mutex
	schedules map[string]listSchedule // keyed by provider name
	tickets   map[types.NamespacedName]*ticket
}

type listSchedule struct {
	// next is the earliest time at which the next list call may start. inRow counts the list calls
	// made in close succession.
	next  time.Time
	inRow int
}

// listRequest identifies the provider configuration, Proxy and attempt for which a list is needed.
// If any of them changes, the Proxy must wait for a newer list.
type listRequest struct {
	provider, revision string
	uid                string
	attempt            attemptKey
}

type ticket struct {
	listRequest
	served    bool
	instances []provider.Instance
	err       error
}

// instances returns the provider's instances that are labeled with the request's Proxy UID, or how
// long to wait before asking again. It calls list if the next list call is due.
func (s *sharedLists) instances(key types.NamespacedName, req listRequest, now time.Time, pause backoff.Doubling,
	list func() (provider.Listing, error),
) (found []provider.Instance, wait time.Duration, err error) {
	mine, waiting, wait := s.signUp(key, req, now, pause)
	if wait > 0 {
		return nil, wait, nil
	}

	if waiting != nil {
		listing, err := list()
		s.serve(waiting, listing, err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tickets, key)
	return mine.instances, 0, mine.err
}

// signUp registers the Proxy for the next list call and returns its ticket, which will hold the
// result. If the ticket has no result yet, signUp also returns either the tickets for which the
// caller must now make the list call, or how long to wait.
func (s *sharedLists) signUp(
	key types.NamespacedName, req listRequest, now time.Time, pause backoff.Doubling,
) (mine *ticket, waiting []*ticket, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.tickets == nil {
		s.schedules, s.tickets = map[string]listSchedule{}, map[types.NamespacedName]*ticket{}
	}
	if mine = s.tickets[key]; mine == nil || mine.listRequest != req {
		mine = &ticket{listRequest: req}
		s.tickets[key] = mine
	}

	if mine.served {
		return mine, nil, 0
	}

	schedule := s.schedules[req.provider]
	if wait := schedule.next.Sub(now); wait > 0 {
		return mine, nil, wait
	}
	if now.Sub(schedule.next) > pause.After(schedule.inRow) {
		schedule.inRow = 0
	}

	s.schedules[req.provider] = listSchedule{now.Add(pause.After(schedule.inRow)), schedule.inRow + 1}
	for _, t := range s.tickets {
		if !t.served && t.provider == req.provider && t.revision == req.revision {
			waiting = append(waiting, t)
		}
	}
	return mine, waiting, 0
}

func (s *sharedLists) serve(waiting []*ticket, listing provider.Listing, err error) {
	byUID := make(map[string][]provider.Instance, len(waiting))
	for _, t := range waiting {
		byUID[t.uid] = nil
	}

	for _, inst := range listing.Instances {
		if found, wanted := byUID[inst.Marks.UID]; wanted {
			byUID[inst.Marks.UID] = append(found, inst)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range waiting {
		t.served, t.instances, t.err = true, byUID[t.uid], err
	}
}

func (s *sharedLists) forget(key types.NamespacedName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tickets, key)
}

// remaining returns the instances of this Proxy that a fresh list from the provider shows, or how
// long to wait for the next list.
func (ps *pass) remaining(ctx context.Context) (found []provider.Instance, wait time.Duration, err error) {
	ref, _ := ps.ref()
	req := listRequest{
		ps.handle.Name, ps.handle.Revision, string(ps.p.UID),
		attemptKey{ref.Attempt, ref.RequestedAt.UnixMicro()},
	}
	return ps.r.lists.instances(ps.key, req, ps.r.Clock.Now(), backoff.Doubling{
		First: time.Second, Limit: ps.r.Intervals.DeletionPoll,
	}, func() (provider.Listing, error) {
		ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
		defer cancel()
		return ps.handle.Provider.ListByTag(ctx)
	})
}
