package catch

import (
	"maps"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
)

// A process tree can have only one listener, so a nested run relies on the Catcher of the outer one.
// It talks to that by a connect without a socket, with one of these values as the address's length,
// and a number in place of the address. Without a Catcher, the kernel rejects such a call. The
// variables cannot tell, because a shell can have those of epx env while another program has the
// listener, as under WSL2.
const (
	askIfCaught = 0x65707800 + iota
	askIfCrawler
	announceGateway
	announcePort
)

const noSocket = -1

// IsCaught reports whether an outer run catches the connections of this process.
func IsCaught() bool { return tell(askIfCaught, 0) }

// IsCrawler returns the result of Observer.IsCrawler in an outer run, or false without one.
func IsCrawler(pid int) bool { return tell(askIfCrawler, pid) }

// AnnounceGateway makes an outer run, if there is one, leave the connections of this process alone,
// because they are those to its proxies. The outer run then also treats this process as a crawler.
func AnnounceGateway() { tell(announceGateway, 0) }

// AnnouncePort makes an outer run take a port for one of its gateway, as long as this process lives.
func AnnouncePort(port uint16) { tell(announcePort, int(port)) }

func tell(message uintptr, number int) (isConfirmed bool) {
	socket := noSocket
	_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(socket), uintptr(number), message)
	return errno == 0
}

// answerNestedRun returns false, without an answer, for an ordinary call.
func (c *Catcher) answerNestedRun(l listener, stopped call) bool {
	if stopped.descriptor() != noSocket {
		return false
	}

	switch stopped.addressLength {
	case askIfCaught:
	case askIfCrawler:
		if !c.observer.IsCrawler(int(int32(stopped.address))) { //nolint:gosec // a process ID has 32 bits
			return false // The kernel's error is the answer.
		}
	case announceGateway:
		caller, _ := proctree.OfThread(int(stopped.thread)) // If it has ended, its ID matches no process.
		c.nested.gateways = withEntry(c.nested.gateways, caller.PID, caller.ID)
		c.observer.Crawls(int(stopped.thread))
	case announcePort:
		caller, _ := proctree.OfThread(int(stopped.thread))                            // as above
		c.nested.ports = withEntry(c.nested.ports, uint16(stopped.address), caller.ID) //nolint:gosec // a port has 16 bits
	default:
		return false
	}
	l.finish(stopped, 0)
	return true
}

// nestedRuns has what nested runs have announced. Only the thread that answers the calls uses it.
type nestedRuns struct {
	// gateways are the callers of AnnounceGateway, by their process IDs.
	gateways map[int]proctree.ID
	// ports has the caller of AnnouncePort for each port.
	ports map[uint16]proctree.ID
}

// withEntry returns the entries whose processes are alive, and a new one.
func withEntry[K comparable](entries map[K]proctree.ID, key K, id proctree.ID) map[K]proctree.ID {
	if entries == nil {
		entries = map[K]proctree.ID{}
	}
	maps.DeleteFunc(entries, func(_ K, id proctree.ID) bool { return !id.Exists() })
	entries[key] = id
	return entries
}

// isGateway reports whether the caller has announced itself as a gateway.
func (n *nestedRuns) isGateway(c call) bool {
	if len(n.gateways) == 0 {
		return false
	}
	p, err := proctree.OfThread(int(c.thread))
	return err == nil && n.gateways[p.PID] == p.ID
}

func (n *nestedRuns) hasPort(port uint16) bool {
	id, ok := n.ports[port]
	return ok && id.Exists()
}
