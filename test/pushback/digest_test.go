package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// digest is a hash of everything that the sites of a world have received and its clients have got, with
// the times. A change that keeps every digest has changed no crawl. A nil *digest ignores the events.
type digest struct {
	mu   sync.Mutex
	hash hash.Hash
}

// newDigest returns nil unless the process follows a schedule, because only then can a crawl be
// repeated exactly.
func newDigest() *digest {
	if !followsSchedule() {
		return nil
	}
	return &digest{hash: sha256.New()}
}

func (d *digest) add(values ...any) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintln(d.hash, time.Now().UnixNano(), values)
}

// received adds a request that has reached a site from that address.
func (d *digest) received(address string, req *message.Request) {
	if d != nil {
		d.add(address, req.Method, req.Authority, req.Path, fieldLines(req.Fields))
	}
}

// responded adds the head of the response that a client has got, or the gateway's own error.
func (d *digest) responded(client int, resp *message.Response, failed *message.Failure) {
	switch {
	case d == nil:
	case failed != nil:
		d.add(client, failed.Status, failed.Code)
	default:
		d.add(client, resp.Status, fieldLines(resp.Fields))
	}
}

// told adds what the user has read. The lines are sorted, because their order does not affect the
// crawl.
func (d *digest) told(r *result) {
	lines := slices.Clone(r.findings)
	for _, s := range r.told {
		lines = append(lines, s.host+" "+s.text)
	}
	slices.Sort(lines)
	d.add(lines)
}

func fieldLines(fields []message.Field) (lines []string) {
	for _, f := range fields {
		lines = append(lines, f.Name+": "+f.Value)
	}
	return lines
}

func (d *digest) String() string {
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("%.8x", d.hash.Sum(nil))
}

func TestADigestChangesWithWhatASiteReceivesAndWhen(t *testing.T) {
	digestOf := func(after time.Duration, address string, page int) (sum string) {
		inBubble(t, func(t *testing.T) {
			d := &digest{hash: sha256.New()}
			sleep(t.Context(), after)
			d.received(address, newSetup(0).request(0, page))
			sum = d.String()
		})
		return sum
	}

	first := digestOf(time.Second, "a", 1)
	if again := digestOf(time.Second, "a", 1); again != first {
		t.Errorf("the same request has the digests %s and %s", first, again)
	}
	others := []string{digestOf(time.Second+1, "a", 1), digestOf(time.Second, "b", 1), digestOf(time.Second, "a", 2)}
	if slices.Contains(others, first) {
		t.Errorf("another time, exit and page have the digests %v, and one is that of the first request", others)
	}
}

// Each repetition has its objects at other addresses, and the outage makes the gateway cut many tries at
// once. The digests therefore differ if the order of those tries depends on their addresses.
func TestOneScheduleGivesOneCrawl(t *testing.T) {
	if !followsSchedule() {
		t.Skip("runs in make test, with the runtime of hack/worlds")
	}

	var digests []string
	for range 4 {
		s := newOutageCrawl(0, proxyOutage{kind: packetsVanish, begins: 4 * time.Second, lasts: 70 * time.Second})
		s.members = 10
		digests = append(digests, crawlWithGateway(t, *s).digest)
	}
	if len(slices.Compact(digests)) > 1 {
		t.Errorf("the same crawl has different digests, such as %s and %s", digests[0], digests[1])
	}
}

func TestNeitherCollectionsNorRealTimersChangeACrawl(t *testing.T) {
	if !followsSchedule() {
		t.Skip("runs in make test, with the runtime of hack/worlds")
	}

	digestWith := func(collect func()) (digest string) {
		inBubble(t, func(t *testing.T) {
			s := newSetup(0)
			patient(s)
			bansOfQueries["the whole site"](s)
			s.posts = true
			w := newWorld(t, *s)
			defer w.stop()

			go func() {
				for sleep(t.Context(), 5*time.Second+3) {
					collect()
				}
			}()
			digest = w.crawl().digest
		})
		return digest
	}
	calm := digestWith(func() {})

	if got := digestWith(func() { runtime.GC(); runtime.GC() }); got != calm {
		t.Errorf("with collections, the digest is %s instead of %s", got, calm)
	}

	go func() {
		for sleep(t.Context(), time.Millisecond) {
		}
	}()
	if got := digestWith(func() {}); got != calm {
		t.Errorf("beside a real timer, the digest is %s instead of %s", got, calm)
	}
}
