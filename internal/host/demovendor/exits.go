package demovendor

import (
	"net/netip"
	"strings"
	"sync"
)

// idsPerGeneration is how many other IDs must be used before an unused ID can lose its exit.
const idsPerGeneration = 1 << 16

// exits hands out the addresses of 127.128.0.0/10 in order. A hash of the ID would need no memory,
// but would give two of a thousand IDs the same address too often.
type exits struct {
	mu                sync.Mutex
	count             uint32
	current, previous map[string]netip.Addr
}

// of returns the address of id, or a new one if id is empty.
func (e *exits) of(id string) netip.Addr {
	e.mu.Lock()
	defer e.mu.Unlock()

	if address, known := e.current[id]; known {
		return address
	}

	address, known := e.previous[id]
	if !known {
		e.count++
		address = netip.AddrFrom4([4]byte{
			127, 128 | byte(e.count>>16&0x3f), byte(e.count >> 8 & 0xff), byte(e.count & 0xff),
		})
	}

	if id == "" {
		return address
	}
	if e.current == nil || len(e.current) == idsPerGeneration {
		e.current, e.previous = map[string]netip.Addr{}, e.current
	}
	e.current[strings.Clone(id)] = address
	return address
}
