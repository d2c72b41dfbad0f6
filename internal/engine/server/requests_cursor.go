package server

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
)

const (
	// maxCursorGateways bounds the gateways that a cursor remembers, and therefore the gateways
	// that one query asks.
	maxCursorGateways = 256
	// cursorPrefix distinguishes a recentCursor from the continue tokens of other lists.
	cursorPrefix = "r1\x00"
	// positionBytes is the size of an encoded gatewayPosition.
	positionBytes = 16
)

// gatewayPosition records, for one gateway, the number of the last request that had ended when the
// gateway last responded to a client's query. The query's filters or limit may have left that
// request out.
type gatewayPosition struct {
	// gateway is a hash of the gateway's ID. The ID is new each time that a gateway starts.
	gateway uint64
	last    uint64
}

// recentCursor is the continue token of /v1/requests, with one position for each gateway. The
// gateways that have responded most recently come first. The other gateways stay while there is
// room, because a gateway that reconnects still has its requests.
type recentCursor []gatewayPosition

func gatewayHash(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return binary.BigEndian.Uint64(sum[:])
}

// after returns the number of the gateway's request after which the next page continues, or 0 for an
// unknown gateway.
func (c recentCursor) after(gateway string) uint64 {
	hash := gatewayHash(gateway)
	for _, p := range c {
		if p.gateway == hash {
			return p.last
		}
	}
	return 0
}

// advanced returns a copy of c with a new position for one gateway.
func (c recentCursor) advanced(gateway string, last uint64) recentCursor {
	moved := gatewayPosition{gatewayHash(gateway), last}
	others := slices.DeleteFunc(slices.Clone(c), func(p gatewayPosition) bool { return p.gateway == moved.gateway })
	return append(recentCursor{moved}, others[:min(len(others), maxCursorGateways-1)]...)
}

func (c recentCursor) token() string {
	raw := []byte(cursorPrefix)
	for _, p := range c {
		raw = binary.BigEndian.AppendUint64(raw, p.gateway)
		raw = binary.BigEndian.AppendUint64(raw, p.last)
	}
	return continueAfter(string(raw))
}

func parseRecentCursor(token string) (recentCursor, *apiError) {
	raw, ok := strings.CutPrefix(position(token), cursorPrefix)
	if !ok || len(raw)%positionBytes != 0 || len(raw) > maxCursorGateways*positionBytes {
		return nil, badContinue()
	}

	var c recentCursor
	for p := range slices.Chunk([]byte(raw), positionBytes) {
		c = append(c, gatewayPosition{binary.BigEndian.Uint64(p), binary.BigEndian.Uint64(p[positionBytes/2:])})
	}
	return c, nil
}
