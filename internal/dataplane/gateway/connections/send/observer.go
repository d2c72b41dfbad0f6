package send

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

// Observer is a message.Client that is told what is sent for its request. Its methods do not block.
type Observer interface {
	// Sending says that a try is no longer queued, and is about to be sent.
	Sending()
	// AddTraffic counts bytes on the socket to a proxy.
	AddTraffic(up, down int64, perGB money.Amount)
	// AddCost counts the price of a request.
	AddCost(money.Amount)
}

// observedUser wraps a transport.User, and also reports the traffic of the try's streams to an
// Observer.
type observedUser struct {
	transport.User
	observer Observer
	perGB    money.Amount
}

// Attach implements transport.User.
func (u *observedUser) Attach(s transport.Stream) bool {
	return u.User.Attach(observedStream{Stream: s, user: u})
}

// Account implements transport.User.
func (u *observedUser) Account() func(up, down int64) {
	charge, observer, perGB := u.User.Account(), u.observer, u.perGB
	return func(up, down int64) {
		charge(up, down)
		observer.AddTraffic(up, down, perGB)
	}
}

// observedStream wraps a stream, and reports its traffic to the Observer of user. It implements
// transport.SharedStream.
type observedStream struct {
	transport.Stream
	user *observedUser
}

// TakeTraffic implements transport.Stream.
func (s observedStream) TakeTraffic() (sent, received int64) {
	sent, received = s.Stream.TakeTraffic()
	s.user.observer.AddTraffic(sent, received, s.user.perGB)
	return sent, received
}

// Overdue implements transport.SharedStream.
func (s observedStream) Overdue() {
	if shared, isShared := s.Stream.(transport.SharedStream); isShared {
		shared.Overdue()
	}
}
