package mirrortls

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/iotest"
)

func TestHandshake_RefusesMessagesThatShouldBeEncrypted(t *testing.T) {
	for _, messages := range []int{1, 2} {
		if err := get(t, configFor(recorded["chromium"][0]),
			scriptedSite{unencrypted: messages}.serve); !errors.Is(err, errUnencrypted) {
			t.Errorf("%d messages: got %v", messages, err)
		}
	}
}

func TestRead_KeyUpdatesAreBoundedBetweenData(t *testing.T) {
	updates := func(rounds, each int) func(net.Conn) {
		return scriptedSite{afterwards: func(out *sealer) {
			for round := range rounds {
				for range each {
					out.updateKey()
				}
				out.send(recordData, []byte{page[round]})
			}
		}}.serve
	}

	config := configFor(recorded["go"][0])
	if err := get(t, config, updates(len(page), maxIdleRecords-1)); err != nil {
		t.Errorf("with data in between: %v", err)
	}
	if err := get(t, config, updates(len(page), 2*maxIdleRecords)); !errors.Is(err, errNoProgress) {
		t.Errorf("without data: got %v", err)
	}
}

// trickling gives one byte with each read, and once interrupted is set, a timeout before each.
type trickling struct {
	net.Conn
	interrupted, due bool
}

func (c *trickling) Read(p []byte) (int, error) {
	c.due = !c.due
	if c.interrupted && c.due {
		return 0, os.ErrDeadlineExceeded
	}
	return iotest.OneByteReader(c.Conn).Read(p)
}

func TestRead_GoesOnAfterATimeoutAtAnyByte(t *testing.T) {
	socket, end := dial(t, scriptedSite{compress: withBrotli, afterwards: (*sealer).updateKey}.serve)
	defer end()

	below := &trickling{Conn: socket}
	c, _, err := Handshake(below, configFor(recorded["chromium"][0]))
	if err != nil {
		t.Fatal(err)
	}

	below.interrupted = true
	got := make([]byte, len(page))
	for range 200 {
		if _, err = c.Read(got); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}

	if string(got) != page {
		t.Errorf("got %q and %v", got, err)
	}
}

// faulty panics once it is armed.
type faulty struct {
	net.Conn
	armed bool
}

func (c *faulty) Read(p []byte) (int, error) {
	if c.armed {
		panic("a bug")
	}
	return c.Conn.Read(p)
}

func (c *faulty) Write(p []byte) (int, error) {
	if c.armed {
		panic("a bug")
	}
	return c.Conn.Write(p)
}

func TestConn_APanicEndsTheConnection(t *testing.T) {
	for _, first := range []func(net.Conn, []byte) (int, error){net.Conn.Read, net.Conn.Write} {
		socket, end := dial(t, scriptedSite{}.serve)
		below := &faulty{Conn: socket}
		c, _, err := Handshake(below, configFor(recorded["go"][0]))
		if err != nil {
			t.Fatal(err)
		}

		below.armed = true
		for _, call := range []func(net.Conn, []byte) (int, error){first, net.Conn.Read, net.Conn.Write} {
			if _, err := call(c, make([]byte, 1)); !errors.Is(err, errPanic) {
				t.Errorf("got %v", err)
			}
			below.armed = false
		}
		end()
	}
}
