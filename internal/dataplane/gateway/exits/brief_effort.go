package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// firstPageWait bounds how long a request to a host that has never served a page (breadth.Brief)
// waits for the results of other tries at that host.
const firstPageWait = 3 * time.Second

// AwaitFirstPage blocks while other tries are under way at a host that has never served a page. If
// a host limits connections, its rejections arrive sooner than its pages. AwaitFirstPage reports
// whether the host is now worth the full effort (breadth.Full), as it is once it has served a page.
func (s *Search) AwaitFirstPage(ctx context.Context) (served bool) {
	c, host := &s.chooser, s.request.crawled
	until := timing.Earliest(s.m.o.Clock.Now().Add(firstPageWait), s.request.Page.Deadline)
	s.poll(ctx, func() choice {
		served = host.Effort(c.now) == breadth.Full
		return c.await(hold{Reason: NoPageYet, deadline: until, neverWaits: served || host.Pending == 0})
	})
	return served
}

func (m *Manager) endBriefTry(t *Try) {
	if t.Effort != breadth.Brief {
		return
	}
	t.subject.Crawled.Pending--
	if m.waiting.forHost(t.subject.Host) > 0 {
		m.waiting.wake()
	}
}

// keepDistantEnd keeps further URLs of a small host that has never served away from the exit of t, if
// the host has told it to wait for longer than a request may. A shorter pause is not kept, because
// each URL of a host that rejects everybody would then hold a connection for that long. A request for
// robots.txt does not count, because many hosts reject only that file.
func keepDistantEnd(t *Try, retryAfter time.Duration, now time.Time) {
	if t.Effort != breadth.Full && retryAfter > t.client.Wait && !t.request().isRobots() {
		told := blocks.ToldToWait{Exit: t.m.view.Describe(t.exit), Principal: t.client.Principal, RetryAfter: retryAfter}
		t.m.record(t, told, now)
	}
}

// GiveUpHost records that a request to a host that gets only a few quick tries (breadth.Brief) has
// ended without a page. last is the request's last try. A request for robots.txt does not count,
// because many hosts refuse only that file.
func (s *Search) GiveUpHost(last *Try, reach breadth.Reach) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !s.request.isRobots() {
		s.request.crawled.GiveUp(last.spec.Namespace, reach)
	}
}
