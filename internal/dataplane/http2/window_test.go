package http2_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// relayTo passes requests to s, and its responses back.
func relayTo(s *site) func(*http2.Exchange) {
	return func(x *http2.Exchange) {
		req := &message.Request{Head: x.Head, Path: "/", Client: message.NoClient{}, Window: x}
		if req.Length != 0 {
			req.Body = x.Body(nil)
		}

		resp, failed := s.client.Reserve().RoundTrip(x.Context, req, http2.Hop{Meter: noMeter{}, Done: func(bool) {}})
		if failed == nil {
			defer resp.Body.Close()
			resp.Body.Stream(x.Respond(&resp.Head, nil))
		}
	}
}

// fill sends content on a stream whose first window is window, until the peer grants no more or
// limit is reached. It returns the total.
func (p *peer) fill(id uint32, window, sent, limit int) int {
	for room := 1; room > 0; {
		room = min(window+p.granted(id), limit) - sent
		for left := room; left > 0; left -= len(fullFrame) {
			p.WriteData(id, false, fullFrame[:min(left, len(fullFrame))])
		}
		sent += room
	}
	return sent
}

func TestADownloadThatItsClientPausesStopsAtTheSite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window, size = 20 << 20, 45 << 20
		s := newSite(t, window)
		p, _ := newClient(t, relayTo(s))
		p.WriteSettings(framing.Setting{ID: framing.SettingInitialWindowSize, Val: window})
		p.headers(1, true, get...)
		synctest.Wait()
		p.headers(3, true, get...)
		synctest.Wait()
		s.headers(1, false, ":status", "200")

		sent := s.fill(1, window, 0, size)
		want(t, "the site has sent at most 256 KiB more than the window", sent <= window+256<<10, true)
		s.headers(3, false, ":status", "200")
		s.WriteData(3, true, []byte{0})
		synctest.Wait()
		want(t, "the window and the neighbour have arrived", p.content, window+1)
		<-time.After(time.Hour)
		p.WriteWindowUpdate(1, size)
		s.fill(1, window, sent, size)
		want(t, "resets", p.ending(2), "")
		want(t, "the content", p.content, size+1)
	})
}

// newUploader returns a client whose uploads nobody reads.
func newUploader(t *testing.T, roundTrip time.Duration, memory fair.Account) *peer {
	p, _ := newClientWith(t, http2.ServerOptions{RoundTrip: roundTrip, Memory: memory, Handle: neverRespond})
	return p
}

// widen begins an upload, and returns how much its window has grown.
func (p *peer) widen(id uint32, fields ...string) int {
	p.headers(id, false, append(post, fields...)...)
	p.WriteData(id, false, fullFrame)
	p.WriteData(id, false, fullFrame)
	return p.granted(id)
}

func TestTheWindowOfAnUpload(t *testing.T) {
	const first, far = 128 << 10, 150 * time.Millisecond
	simulate(t, "fits the distance and the length", func(t *testing.T) {
		want(t, "a near client", newUploader(t, time.Millisecond, newMemory()).widen(1), 0)
		p := newUploader(t, far, newMemory())
		want(t, "a known length", first+p.widen(1, "content-length", "1000000"), 1_000_000)
		want(t, "an unknown length", first+p.widen(3), 16<<20)
		want(t, "what is taken although nobody reads", p.fill(3, first, 2*len(fullFrame), 1<<30), 16<<20)
	})

	simulate(t, "comes from a total of which one principal cannot take all", func(t *testing.T) {
		quota := &fair.Quota{Limit: 64 << 20, Shared: func() bool { return true }}
		greedy, taken := newUploader(t, far, quota.Of("greedy")), 0
		for id := uint32(1); id < 100; id += 2 {
			taken += greedy.widen(id)
		}
		want(t, "the first principal has at most four fifths", taken <= quota.Limit/5*4, true)

		other := newUploader(t, far, quota.Of("other"))
		want(t, "another gets at least 2 MiB", other.widen(1) >= 2<<20, true)
		greedy.conn.Close()
		other.WriteRSTStream(1, framing.ErrCodeCancel)
		synctest.Wait()
		quota.Shared = func() bool { return false }
		want(t, "all is free again", quota.Of("any").Take(quota.Limit), true)
	})
}

func TestWhatIsKeptOfAnUploadIsBoundedAndGivenBack(t *testing.T) {
	for name, c := range map[string]struct {
		memory, size int
		kept         bool
	}{
		"it fits":                  {memory: 8 << 20, size: 2 << 20, kept: true},
		"it is too large":          {memory: 8 << 20, size: 2<<20 + 1},
		"the memory has been used": {memory: 100_000, size: 200_000},
	} {
		simulate(t, name, func(t *testing.T) {
			s := newSite(t, 1<<20)
			s.WriteSettings(framing.Setting{ID: framing.SettingInitialWindowSize, Val: 1 << 30})
			s.WriteWindowUpdate(0, 1<<30)
			memory := (&fair.Quota{Limit: c.memory, Shared: func() bool { return false }}).Of("")
			progress := make(chan message.Progress, 1)
			p, _ := newClientWith(t, http2.ServerOptions{Memory: memory, Handle: func(x *http2.Exchange) {
				req := &message.Request{
					Method: http.MethodPost, Length: message.Chunked,
					Body: x.Body(nil), Client: message.NoClient{},
				}
				_, failed := s.client.Reserve().RoundTrip(x.Context, req, http2.Hop{
					Meter: noMeter{}, Done: func(bool) {},
				})
				progress <- failed.Progress
			}})

			p.headers(1, false, post...)
			p.fill(1, 128<<10, 0, c.size)
			s.WriteRSTStream(1, framing.ErrCodeRefusedStream)
			want(t, "it can be sent again", <-progress == message.NotSent, c.kept)
			synctest.Wait()
			want(t, "all memory is free again", memory.Take(c.memory), true)
		})
	}
}
