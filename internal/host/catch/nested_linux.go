package catch

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
)

// A process tree can have only one listener, so a nested run relies on the Catcher of the outer one.
// It talks to that by a connect without a socket, with one of these values as the address's length.
// Without a Catcher, the kernel rejects such a call. The variables cannot tell, because a shell can
// have those of epx env while another program has the listener, as under WSL2.
const (
	askIfCaught = 0x65707800 + iota
	announceGateway
)

const noSocket = -1

// IsCaught reports whether an outer run catches the connections of this process.
func IsCaught() bool { return tell(askIfCaught) }

// AnnounceGateway makes an outer run, if there is one, leave the connections of this process alone,
// because they are those to its proxies. The outer run then also treats this process as a crawler.
func AnnounceGateway() { tell(announceGateway) }

func tell(message uintptr) (wasHeard bool) {
	socket := noSocket
	_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(socket), 0, message)
	return errno == 0
}

// answerNestedRun returns false, without an answer, for an ordinary call.
func (c *Catcher) answerNestedRun(l listener, stopped call) bool {
	switch {
	case stopped.descriptor() != noSocket:
		return false
	case stopped.addressLength == announceGateway:
		c.gateways.add(stopped)
		c.observer.Crawls(int(stopped.thread))
	case stopped.addressLength != askIfCaught:
		return false
	}
	l.finish(stopped, 0)
	return true
}

// nestedGateways are the processes that have called AnnounceGateway.
type nestedGateways []proctree.ID

func (all *nestedGateways) add(c call) {
	*all = slices.DeleteFunc(*all, func(id proctree.ID) bool {
		p, _ := proctree.Read(id.PID)
		return p.ID != id
	})
	if p, err := proctree.OfThread(int(c.thread)); err == nil {
		*all = append(*all, p.ID)
	}
}

func (all *nestedGateways) has(c call) bool {
	if len(*all) == 0 {
		return false
	}
	p, err := proctree.OfThread(int(c.thread))
	return err == nil && slices.Contains(*all, p.ID)
}
