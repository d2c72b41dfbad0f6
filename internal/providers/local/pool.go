package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

const (
	// maxPoolAddresses limits how many addresses are scanned in search of a free address.
	// maxUnusable limits how many free addresses are tried when the host cannot bind to them.
	maxPoolAddresses = 65536
	maxUnusable      = 1024
)

// slot is the pair of addresses that one instance takes from the pool: it listens on listen and
// connects to sites from exit.
type slot struct{ listen, exit netip.Addr }

// slotRange is one entry of the pool: a single slot, or every address of a network.
type slotRange struct {
	single  slot
	network netip.Prefix
}

func (r slotRange) slots() iter.Seq[slot] {
	return func(yield func(slot) bool) {
		if !r.network.IsValid() {
			yield(r.single)
			return
		}

		for a := r.network.Addr(); a.IsValid() && r.network.Contains(a); a = a.Next() {
			if r.reserved(a) {
				continue
			}
			if !yield(slot{listen: a, exit: a}) {
				return
			}
		}
	}
}

// reserved reports whether a is an address that no host can have: the first or last address of an IPv4
// network, or the first address of an IPv6 network, which is the subnet-router anycast address.
func (r slotRange) reserved(a netip.Addr) bool {
	if r.network.Bits() >= a.BitLen()-1 {
		return false
	}
	return a == r.network.Addr() || (a.Is4() && !r.network.Contains(a.Next()))
}

// exits returns the exit addresses as a network.
func (r slotRange) exits() netip.Prefix {
	if r.network.IsValid() {
		return r.network
	}
	return netip.PrefixFrom(r.single.exit, r.single.exit.BitLen())
}

// loopback reports whether the listen addresses are loopback addresses, which other hosts cannot reach.
func (r slotRange) loopback() bool {
	if r.network.IsValid() {
		return r.network.Addr().IsLoopback() // If the first address is loopback, so is the whole network.
	}
	return r.single.listen.IsLoopback()
}

// free picks the addresses for a new instance: the least recently used free slot that usable
// accepts, so that a replacement gets a different exit address. Slots that were never used come
// first, in pool order. An unusable slot is skipped, so that another program on one address does
// not block the whole pool.
func free(
	pool []slotRange, taken []record, lastUse map[netip.Addr]uint64, port int32, usable func(slot) error,
) (slot, error) {
	var unused, used []slot
	for _, s := range vacant(pool, taken, port) {
		if _, ok := lastUse[s.exit]; ok {
			used = append(used, s)
		} else if len(unused) < maxUnusable {
			unused = append(unused, s)
		}
	}

	slices.SortFunc(used, func(a, b slot) int { return cmp.Compare(lastUse[a.exit], lastUse[b.exit]) })
	// Limit the unused and the previously used slots separately, so that many addresses that the
	// host lacks cannot crowd out addresses that have worked before.
	candidates := slices.Concat(unused, used[:min(len(used), maxUnusable)])
	var why error
	for _, s := range candidates {
		err := usable(s)
		if err == nil {
			return s, nil
		}
		if why == nil {
			why = err
		}
	}
	return slot{}, noSlot(port, len(taken), len(candidates), why)
}

// vacant returns the free slots of the pool. A slot is free if no instance in taken uses its exit
// address, or listens on its listen address with the same port.
func vacant(pool []slotRange, taken []record, port int32) (out []slot) {
	exits := make(map[netip.Addr]bool, len(taken))
	listeners := make(map[netip.Addr]bool, len(taken))
	for _, r := range taken {
		exits[r.Exit] = true
		if r.Port == port {
			listeners[r.Listen] = true
		}
	}

	looked := 0
	for _, r := range pool {
		for s := range r.slots() {
			if looked++; looked > maxPoolAddresses {
				return out
			}
			if !exits[s.exit] && !listeners[s.listen] {
				out = append(out, s)
			}
		}
	}
	return out
}

func noSlot(port int32, taken, refused int, why error) error {
	if why == nil {
		return fmt.Errorf("%w for port %d; %d slots are in use", errPoolFull, port, taken)
	}
	return fmt.Errorf("%w for port %d; tried %d free slots, first error: %w", errUnusable, port, refused, why)
}

// usableFor returns a function that tests whether a process could listen on a slot's listen address
// and port, and bind to its exit address. The function closes its sockets immediately and accepts
// no connections.
func usableFor(ctx context.Context, port int32) func(slot) error {
	return func(s slot) error {
		var c net.ListenConfig
		l, err := c.Listen(ctx, "tcp", netip.AddrPortFrom(s.listen, uint16(port)).String()) //nolint:gosec // Plan has checked that the port is 1 to 65535
		if err != nil {
			return err
		}
		if err := stopListening(l); err != nil || s.exit == s.listen {
			return err
		}

		// Binding any socket shows whether the host has the exit address. A UDP socket does so
		// without accepting or making a connection.
		u, err := c.ListenPacket(ctx, "udp", netip.AddrPortFrom(s.exit, 0).String())
		return errors.Join(err, closeIf(u))
	}
}

// stopListening frees the address of l at once. Close alone does not: a child that another goroutine has
// forked holds a copy of the socket until it calls exec, and the copy keeps listening.
func stopListening(l net.Listener) error {
	if tcp, ok := l.(*net.TCPListener); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			// Only Linux supports shutdown on a listening socket. On other systems this call fails,
			// and only Close takes effect.
			_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
		}
	}
	return l.Close()
}

func closeIf(c net.PacketConn) error {
	if c == nil {
		return nil
	}
	return c.Close()
}
