package http2_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
)

var fullFrame = make([]byte, 16<<10)

// bothSides runs f for a client and for a site, whose stream 1 is open and may carry DATA.
func bothSides(t *testing.T, name string, f func(*testing.T, *peer)) {
	simulate(t, name+" from a client", func(t *testing.T) {
		p, _ := newClient(t, func(x *http2.Exchange) { x.Body(nil).Stream(&message.Buffer{}) })
		p.headers(1, false, post...)
		f(t, p)
	})

	simulate(t, name+" from a site", func(t *testing.T) {
		s := newSite(t, 1<<20)
		response := s.ask()
		go func() { (<-response).read() }()
		s.headers(1, false, ":status", "200")
		f(t, s.peer)
	})
}

func TestAFloodEndsItsConnection(t *testing.T) {
	for name, c := range map[string]struct {
		most  uint32
		write func(p *peer, n uint32) error
	}{
		"PING": {
			5000, func(p *peer, _ uint32) error { return p.WritePing(false, [8]byte{}) },
		},
		"SETTINGS": {5000, func(p *peer, _ uint32) error { return p.WriteSettings() }},
		"PRIORITY": {
			5000, func(p *peer, _ uint32) error { return p.WritePriority(1, framing.PriorityParam{}) },
		},
		"WINDOW_UPDATE": {5000, func(p *peer, _ uint32) error { return p.WriteWindowUpdate(0, 1) }},
		"RST_STREAM": {
			5000, func(p *peer, _ uint32) error { return p.WriteRSTStream(1, framing.ErrCodeCancel) },
		},
		"empty DATA": {5000, func(p *peer, _ uint32) error { return p.WriteData(1, false, nil) }},
		"large frames of an unknown type": {
			100, func(p *peer, _ uint32) error { return p.WriteRawFrame(0xf0, 0, 0, fullFrame) },
		},
		"CONTINUATION": {100, func(p *peer, n uint32) error {
			if n == 0 {
				return p.WriteHeaders(framing.HeadersFrameParam{StreamID: 1, BlockFragment: encode("a", "b")})
			}
			return p.WriteContinuation(1, false, nil)
		}},
	} {
		bothSides(t, name, func(t *testing.T, p *peer) {
			for n := uint32(0); n < c.most && c.write(p, n) == nil; n++ {
			}
			want(t, "the end", p.ending(2), "GOAWAY:ENHANCE_YOUR_CALM closed")
		})
	}
}

func TestAFloodOfStreamsEndsItsConnection(t *testing.T) {
	simulate(t, "that are reset at once", func(t *testing.T) {
		var started atomic.Int32
		p, _ := newClient(t, func(*http2.Exchange) {
			started.Add(1)
			<-t.Context().Done()
		})
		p.conn.SetWriteDeadline(time.Now().Add(time.Second))
		for id := uint32(1); id < 2000 && p.headers(id, true, get...) == nil; id += 2 {
			p.WriteRSTStream(id, framing.ErrCodeCancel)
		}

		want(t, "the end", p.ending(1), "GOAWAY:ENHANCE_YOUR_CALM")
		want(t, "the requests that have started", started.Load(), 256)
	})

	simulate(t, "that are reset at once, after one response", func(t *testing.T) {
		p, _ := newClient(t, func(x *http2.Exchange) {
			if x.Head.Method == "GET" {
				respondWith(1)(x)
			} else {
				neverRespond(x)
			}
		})
		p.headers(1, true, get...)
		synctest.Wait()
		for id := uint32(3); id < 2000 && p.headers(id, false, post...) == nil; id += 2 {
			p.WriteRSTStream(id, framing.ErrCodeCancel)
		}
		want(t, "the end", p.ending(2), "GOAWAY:ENHANCE_YOUR_CALM closed")
	})

	simulate(t, "that are pushed", func(t *testing.T) {
		s := newSite(t, 1<<20)
		s.ask()
		for id := uint32(2); id < 2000 && s.push(1, id) == nil; id += 2 {
		}
		want(t, "the end", s.ending(2), "GOAWAY:ENHANCE_YOUR_CALM closed")
	})
}

func (s *site) push(parent, id uint32) error {
	return s.WritePushPromise(framing.PushPromiseParam{
		StreamID: parent, PromiseID: id, EndHeaders: true, BlockFragment: encode(get...),
	})
}

func TestAPeerThatNeverReadsIsCutOff(t *testing.T) {
	bothSides(t, "PINGs between content", func(t *testing.T, p *peer) {
		p.stopReading()
		var round bytes.Buffer
		frames := framing.NewFramer(&round, nil)
		for range 250 {
			frames.WriteData(1, false, []byte{0})
			for range 4 {
				frames.WritePing(false, [8]byte{})
			}
		}

		for range 100 { // the responses to 60 rounds have 1 MiB
			if _, err := p.conn.Write(round.Bytes()); err != nil {
				return
			}
			// A writer that starts late would take many rounds in its first batch, which does not
			// count as pending.
			synctest.Wait()
		}
		t.Error("the connection is still open")
	})

	simulate(t, "a large response waits", func(t *testing.T) {
		var flushes atomic.Int32
		p, _ := newClient(t, func(x *http2.Exchange) {
			for sink := x.Respond(&message.Head{Status: 200}, nil); flushes.Load() < 100 &&
				sink.Flush() == nil; flushes.Add(1) {
				sink.Append(fullFrame)
			}
		})
		p.stopReading()
		p.headers(1, true, get...)
		synctest.Wait()
		want(t, "at most 256 KiB are buffered", flushes.Load() <= 16, true)
	})
}

// bomb returns a block of about 16 KB that stands for 36 MB of fields.
func bomb(head ...string) framing.HeadersFrameParam {
	block := bytes.NewBuffer(encode(head...))
	encoder := hpack.NewEncoder(block)
	large := hpack.HeaderField{Name: "x", Value: strings.Repeat("a", 3000)}
	for range 12_000 {
		encoder.WriteField(large)
	}
	return framing.HeadersFrameParam{StreamID: 1, EndStream: true, EndHeaders: true, BlockFragment: block.Bytes()}
}

func TestAHeaderBombCostsOnlyItsStream(t *testing.T) {
	simulate(t, "from a client", func(t *testing.T) {
		seen := make(chan string, 2)
		p, _ := newClient(t, func(x *http2.Exchange) { seen <- fmt.Sprint(x.TooLarge, len(x.Head.Fields)) })
		p.WriteHeaders(bomb(get...))
		want(t, "the bomb", <-seen, "true 22")
		p.headers(3, true, get...)
		want(t, "the next request", <-seen, "false 1")
	})

	simulate(t, "from a site", func(t *testing.T) {
		s := newSite(t, 1<<20)
		first, second := s.ask(), s.ask()
		s.WriteHeaders(bomb(":status", "200"))
		s.headers(3, true, ":status", "200")
		want(t, "the bomb", (<-first).read(), http2.ErrProtocol.Error())
		want(t, "its neighbour", (<-second).read(), "0")
	})
}

func TestOrdinaryClientsMeetNoLimit(t *testing.T) {
	simulate(t, "a long download that is acknowledged in small steps", func(t *testing.T) {
		const size = 16 << 20
		p, _ := newClient(t, respondWith(size))
		p.headers(1, true, get...)
		synctest.Wait()

		for range size / 4096 {
			p.WriteWindowUpdate(0, 4096)
			p.WriteWindowUpdate(1, 4096)
		}
		want(t, "the end", p.ending(2), "")
	})

	simulate(t, "a crawler that wants only the heads", func(t *testing.T) {
		p, _ := newClient(t, func(x *http2.Exchange) {
			x.Respond(&message.Head{Status: 200}, nil).Flush()
			neverRespond(x)
		})
		for id := uint32(1); id < 3000; id += 2 {
			p.headers(id, true, get...)
			synctest.Wait()
			p.WriteRSTStream(id, framing.ErrCodeCancel)
			p.WritePing(false, [8]byte{})
		}
		want(t, "the end", p.ending(2), "")
	})

	simulate(t, "a browser that leaves a page with 100 open requests every ten seconds", func(t *testing.T) {
		p, _ := newClient(t, neverRespond)
		for id := uint32(1); id < 2000; id += 2 {
			p.headers(id, true, get...)
			p.WriteRSTStream(id, framing.ErrCodeCancel)
			if id%200 == 199 {
				<-time.After(10 * time.Second)
			}
		}
		want(t, "the end", p.ending(2), "")
	})

	for name, stay := range map[string]func(p *peer, id uint32){
		"as soon as it has the next one": func(p *peer, id uint32) {
			p.headers(id, true, request("GET", "/page", "a")...)
		},
		"whose images on another host never arrive": func(*peer, uint32) { <-time.After(200 * time.Millisecond) },
	} {
		simulate(t, "a browser that leaves each page "+name, func(t *testing.T) {
			p, _ := newClient(t, func(x *http2.Exchange) {
				if x.Head.Target == "/page" {
					respondWith(1)(x)
				} else {
					neverRespond(x)
				}
			})

			for first := uint32(1); first < 10_000; first += 200 {
				for id := first; id < first+160; id += 2 {
					p.headers(id, true, get...)
					p.WritePriority(id, framing.PriorityParam{})
				}

				stay(p, first+160)
				synctest.Wait()
				for id := first; id < first+160; id += 2 {
					p.WriteRSTStream(id, framing.ErrCodeCancel)
				}
			}
			want(t, "the end", p.ending(2), "")
		})
	}

	simulate(t, "uploads that go on after their responses", func(t *testing.T) {
		p, _ := newClient(t, respondWith(1))
		for id := uint32(1); id < 400; id += 2 {
			p.headers(id, false, post...)
			synctest.Wait()
			for range 32 {
				p.WriteData(id, false, fullFrame[:4096])
			}
			p.headers(id, true, "checksum", "1")
		}
		want(t, "the end", p.ending(1), "")
	})

	simulate(t, "an upload that never ends", func(t *testing.T) {
		p, _ := newClient(t, respondWith(1))
		p.headers(1, false, post...)
		<-time.After(time.Minute)
		want(t, "the end", p.ending(1), "1:NO_ERROR")
	})
}

func TestOrdinarySitesMeetNoLimit(t *testing.T) {
	for name, serve := range map[string]func(s *site, id uint32){
		"pushes with every page": func(s *site, id uint32) {
			response := s.ask()
			for n := range uint32(4) {
				pushed := 4*id + 2*n
				s.push(id, pushed)
				s.headers(pushed, false, ":status", "200")
				s.WriteData(pushed, true, fullFrame[:100])
			}
			s.headers(id, true, ":status", "200")
			want(s.t, "the page", (<-response).read(), "0")
		},
		"a reset after every response": func(s *site, id uint32) {
			response := s.ask()
			s.headers(id, true, ":status", "200")
			s.WriteRSTStream(id, framing.ErrCodeNo)
			s.WriteWindowUpdate(0, 1)
			s.WritePing(false, [8]byte{})
			s.WriteSettings()
			want(s.t, "the page", (<-response).read(), "0")
		},
		"responses that cross their cancellation": func(s *site, id uint32) {
			ctx, cancel := context.WithCancel(s.t.Context())
			response := s.send(ctx, s.client.Reserve())
			cancel()
			<-response
			s.headers(id, false, ":status", "200")
			s.WriteData(id, true, fullFrame[:100])
		},
	} {
		simulate(t, name, func(t *testing.T) {
			s := newSite(t, 1<<20)
			for id := uint32(1); id < 2000; id += 2 {
				serve(s, id)
			}
		})
	}
}

// download has the site send size bytes on stream 1 as fast as they are taken, and then respond on
// stream 3 if that is open.
func (s *site) download(size int, neighbour bool) (response result, sent *atomic.Int64) {
	sent = new(atomic.Int64)
	first := s.ask()
	go func() {
		s.headers(1, false, ":status", "200")
		for int(sent.Load()) < size && s.WriteData(1, false, fullFrame) == nil {
			sent.Add(int64(len(fullFrame)))
		}
		s.WriteData(1, true, nil)
		if neighbour {
			s.headers(3, true, ":status", "200")
		}
	}()
	return <-first, sent
}

// downloadBesideNeighbour is download with a second request, which is sent once the first holds the
// site back.
func (s *site) downloadBesideNeighbour(size int) (response result, neighbour <-chan result) {
	call := s.client.Reserve()
	response, _ = s.download(size, true)
	synctest.Wait()
	return response, s.send(s.t.Context(), call)
}

// slowSink pauses after each flush.
type slowSink struct {
	message.Buffer
	pause time.Duration
	size  int
}

func (s *slowSink) Append(content []byte) { s.size += len(content) }

func (s *slowSink) Flush() error {
	<-time.After(s.pause)
	return nil
}

func TestAStreamThatIsNotRead(t *testing.T) {
	simulate(t, "only slows the site if it is alone", func(t *testing.T) {
		response, sent := newSite(t, 1<<30).download(4<<20, false)
		<-time.After(time.Hour)
		want(t, "at most 256 KiB were taken", sent.Load() <= 256<<10, true)
		want(t, "the body", response.read(), fmt.Sprint(4<<20))
	})

	simulate(t, "holds the site back above the limit, and is kept", func(t *testing.T) {
		s := newSite(t, 1<<30)
		call := s.client.Reserve()
		response, sent := s.download(20<<20, true)
		synctest.Wait()
		neighbour := s.send(t.Context(), call)
		<-time.After(time.Hour)
		want(t, "at most 17 MiB were taken", sent.Load() <= 17<<20, true)
		want(t, "the body", response.read(), fmt.Sprint(20<<20))
		want(t, "the neighbour", (<-neighbour).read(), "0")
	})

	simulate(t, "is kept if the window is that of a usual client", func(t *testing.T) {
		response, neighbour := newSite(t, 16<<20).downloadBesideNeighbour(16 << 20)
		want(t, "the neighbour", (<-neighbour).read(), "0")
		<-time.After(time.Hour)
		want(t, "the body", response.read(), fmt.Sprint(16<<20))
	})

	simulate(t, "is kept if it is only slow", func(t *testing.T) {
		response, neighbour := newSite(t, 1<<30).downloadBesideNeighbour(20 << 20)
		defer response.Body.Close()
		sink := &slowSink{pause: 3 * time.Second}
		want(t, "the error", response.Body.Stream(sink), nil)
		want(t, "the body", sink.size, 20<<20)
		want(t, "the neighbour", (<-neighbour).read(), "0")
	})
}

func TestARequestDoesNotExceedALimitThatArrivedAfterItsReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 1<<20)
		s.ask()
		call := s.client.Reserve()
		s.WriteSettings(framing.Setting{ID: framing.SettingMaxConcurrentStreams, Val: 1})
		synctest.Wait()
		failed := (<-s.send(t.Context(), call)).failed
		want(t, "it may be sent again",
			errors.Is(failed.Err, http2.ErrRefused) && failed.Progress == message.NotSent, true)
	})
}

func TestWhatASiteHasSentBeforeItClosedStillCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 1<<20)
		served := s.ask()
		s.socket.broken.Store(true)
		refused := s.ask()
		s.headers(1, true, ":status", "200")
		s.WriteGoAway(1, framing.ErrCodeNo, nil)
		want(t, "the first request", (<-served).read(), "0")
		want(t, "the second request", (<-refused).read(), http2.ErrRefused.Error())
	})
}

func TestADrainingServerWaitsForASlowClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		p, server := newClient(t, func(x *http2.Exchange) {
			<-release
			respondWith(60_000)(x)
		})
		p.headers(1, true, get...)
		synctest.Wait()
		server.Drain()
		p.headers(3, true, get...)
		want(t, "a later request", p.ending(2), "GOAWAY:NO_ERROR 3:REFUSED_STREAM")
		p.delay.Store(int64(time.Second))
		close(release)
		<-time.After(time.Minute)
		want(t, "the end", p.ending(1), "closed")
		want(t, "the body", p.content, 60_000)
	})
}
