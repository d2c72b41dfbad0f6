package wiretest

import (
	"io"
	"net"
	"reflect"
	"slices"
	"sync"

	"github.com/digitalocean/go-libvirt"
	"github.com/digitalocean/go-libvirt/socket"
)

// Conn is the server's side of one client connection.
type Conn struct {
	net.Conn
	server *Server
	done   chan struct{} // closed by Cut
	once   sync.Once
	work   sync.WaitGroup

	sending sync.Mutex
	mu      sync.Mutex
	mute    bool
	uploads map[int32]*io.PipeWriter
}

// Cut closes the connection.
func (c *Conn) Cut() {
	c.once.Do(func() {
		close(c.done)
		_ = c.Conn.Close()
	})
}

// Silence makes the server discard all incoming data and send nothing more, and blocks until the
// connection ends. Call it from a fault function (see Server.SetFault), which must then return true.
func (c *Conn) Silence() {
	c.mu.Lock()
	c.mute = true
	c.mu.Unlock()
	_, _ = io.Copy(io.Discard, c.Conn)
}

// Stop is like Silence, but the server also stops reading. It blocks until Cut is called.
func (c *Conn) Stop() {
	c.mu.Lock()
	c.mute = true
	c.mu.Unlock()
	<-c.done
}

// Send writes raw bytes to the client, which need not be valid packets. It writes nothing after
// Silence or Stop.
func (c *Conn) Send(raw []byte) {
	c.sending.Lock()
	defer c.sending.Unlock()
	c.mu.Lock()
	mute := c.mute
	c.mu.Unlock()
	if !mute {
		_, _ = c.Write(raw)
	}
}

// serve handles the connection's packets. It returns when the connection has ended and all its
// calls have finished.
func (c *Conn) serve() {
	defer c.work.Wait()
	defer c.hangUp()

	for {
		p, err := readPacket(c)
		if err != nil {
			return
		}

		switch p.Type {
		case socket.Call:
			c.called(&Call{Packet: p, Name: procedures[p.Procedure], Conn: c})
		case socket.Stream:
			c.streamed(p)
		}
	}
}

func (c *Conn) hangUp() {
	c.Cut()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.uploads {
		_ = w.CloseWithError(io.ErrUnexpectedEOF)
	}
}

func (c *Conn) called(call *Call) {
	if fault := c.server.faultOf(call.Name); fault != nil && fault(call) {
		return
	}
	if call.Name == upload {
		c.upload(call)
		return
	}
	c.work.Go(func() { c.Send(c.server.do(call).Bytes()) })
}

// upload handles StorageVolUpload. It sends the reply as soon as the backing daemon starts to read
// the stream.
func (c *Conn) upload(call *Call) {
	r, w := io.Pipe()
	c.mu.Lock()
	c.uploads[call.Serial] = w
	c.mu.Unlock()
	c.work.Go(func() {
		var began sync.Once
		from := readerFunc(func(b []byte) (int, error) {
			began.Do(func() { c.Send(call.Answer(nil).Bytes()) })
			return r.Read(b)
		})

		method := reflect.ValueOf(c.server.api.StorageVolUpload)
		in, err := call.arguments(method.Type(), method.Type().NumIn())
		if err == nil {
			in = slices.Insert(in, 1, reflect.ValueOf(io.Reader(from)))
			err, _ = reflect.TypeAssert[error](method.Call(in)[0])
		}

		_ = r.CloseWithError(io.ErrClosedPipe) // discard any stream data that still arrives
		untouched := false
		began.Do(func() { untouched = true })
		switch {
		case untouched && err != nil:
			c.Send(call.Refuse(err).Bytes())
		case err != nil:
			c.Send(call.StreamError(err).Bytes())
		default:
			if untouched { // the daemon never read the stream, so the reply has not been sent yet
				c.Send(call.Answer(nil).Bytes())
			}
			c.Send(call.Stream(socket.StatusOK, nil).Bytes())
		}
	})
}

// streamed passes one stream packet to its upload. Like the real daemon, the server reads nothing
// more until the data is consumed.
func (c *Conn) streamed(p Packet) {
	c.mu.Lock()
	w := c.uploads[p.Serial]
	c.mu.Unlock()
	if w == nil {
		return
	}

	switch p.Status {
	case socket.StatusContinue:
		_, _ = w.Write(p.Payload)
	case socket.StatusOK:
		_ = w.Close()
	default:
		_ = w.CloseWithError(libvirt.Error{Code: uint32(libvirt.ErrRPC), Message: "stream aborted at client request"})
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }
