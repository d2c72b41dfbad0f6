package sshtest

// Point is the stage of a connection at which a Fault is injected.
type Point int

// The stages, in the order in which a connection passes them.
const (
	// Never disables the fault.
	Never Point = iota
	// Accept is right after the TCP connection is accepted, before the server sends anything.
	Accept
	// KeyExchange is after the key exchange, before the server responds to the first authentication
	// request.
	KeyExchange
	// Auth is after the user has been authenticated.
	Auth
	// Channel is when the client asks to open the channel to the socket.
	Channel
	// ToSocket is after Fault.After bytes have been forwarded from the client to the socket.
	ToSocket
	// ToClient is after Fault.After bytes have been forwarded from the socket to the client.
	ToClient
)

// Action is what a Fault does.
type Action int

// The ways in which a connection can fail.
const (
	// Silence keeps the TCP connection open but neither reads from it nor writes to it any more.
	Silence Action = iota
	// Cut closes the TCP connection.
	Cut
	// Prohibit rejects the channel as administratively prohibited. It applies only to the stage Channel.
	Prohibit
	// Fail rejects the channel as OpenSSH does when it cannot connect to the socket. It applies
	// only to the stage Channel.
	Fail
	// Babble sends text that is not SSH and closes the connection. It applies only to the stage Accept.
	Babble
)

// Fault describes a failure that the server injects into every connection that it accepts while the
// fault is set.
type Fault struct {
	At    Point
	Do    Action
	After int64
}

// strike applies the fault's action to the connection w if the fault is set for the stage at.
func (f Fault) strike(at Point, w *wire) {
	if f.At != at {
		return
	}

	switch f.Do {
	case Silence:
		w.silence()
	case Cut:
		_ = w.Close()
	case Babble:
		_, _ = w.Write([]byte("220 mail.example ESMTP\r\n"))
		_ = w.Close()
	case Prohibit, Fail:
	}
}

// limit returns how many bytes to forward in the given direction before the fault is injected, or
// -1 for no limit.
func (f Fault) limit(at Point) int64 {
	if f.At != at {
		return -1
	}
	return f.After
}
