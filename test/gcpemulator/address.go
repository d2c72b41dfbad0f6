package gcpemulator

import (
	"net/netip"
	"slices"
)

// The first addresses of the default ranges. Internal addresses come from the subnets of auto mode
// networks. External ones are on loopback, because an operator probes every address that it gets.
var (
	internalBase = netip.MustParseAddr("10.128.0.1").As4()
	externalBase = netip.MustParseAddr("127.18.0.0").As4()
)

func offset(start [4]byte, n uint64) string {
	v := uint64(start[0])<<24 | uint64(start[1])<<16 | uint64(start[2])<<8 | uint64(start[3])
	v += n
	return netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)}).String()
}

// nextInternalIP returns an internal address that no other instance has.
func (e *Emulator) nextInternalIP() string {
	e.seq++
	return offset(internalBase, e.seq)
}

// takeExternalIP takes an external address from the pool. ok is false if the pool is empty.
func (e *Emulator) takeExternalIP() (address string, ok bool) {
	if e.opts.Addresses == nil {
		e.seq++
		return offset(externalBase, e.seq%(1<<17)), true
	}

	if len(e.free) == 0 {
		return "", false
	}

	address = e.free[0]
	e.free = slices.Delete(e.free, 0, 1)
	return address, true
}

// release returns an external address to the pool, where it is the last to be reused.
func (e *Emulator) release(address string) {
	if address != "" && slices.Contains(e.opts.Addresses, address) && !slices.Contains(e.free, address) {
		e.free = append(e.free, address)
	}
}
