package gatewayapi

import (
	"errors"
	"net/url"
	"strconv"
)

// Protocol is the protocol number of this build. Raise it, and add a line here, whenever one side
// may need to know that the other side has a change.
//
//   - 2: release 0.11.0, the first in which both sides state their numbers.
const Protocol = 2

// LowestGateway is the lowest protocol number of a gateway that the operator serves. Raise it only
// if an older gateway would break a rule of access or money, because the gateways that it excludes
// lose their operator in the middle of a rolling upgrade.
const LowestGateway = 2

// LowestOperator is the lowest protocol number of an operator with which the gateway works. Raising
// it does not disturb a rolling upgrade, because the old gateways serve until the new ones are ready.
const LowestOperator = 2

// ProtocolHeader is the response header in which the operator states its protocol number.
const ProtocolHeader = "X-Egress-Protocol"

// CodeMismatch is the error code with which the operator refuses a gateway because one of the two
// is too old. The error's message says which one.
const CodeMismatch = "protocol_mismatch"

// Caller is what a gateway says about itself in the query of each request.
type Caller struct {
	// ID is random, and lasts as long as the gateway's process.
	ID       string
	Protocol int
	// LowestOperator is the lowest protocol number that the gateway needs from the operator.
	LowestOperator int
}

// Query returns the query, with its question mark, for a gateway of this build with the given ID.
func Query(id string) string {
	return "?" + url.Values{
		"gateway":        {id},
		"protocol":       {strconv.Itoa(Protocol)},
		"lowestOperator": {strconv.Itoa(LowestOperator)},
	}.Encode()
}

// ParseCaller reads the query of a gateway's request. Its error quotes no value.
func ParseCaller(query url.Values) (Caller, error) {
	protocol, errProtocol := strconv.ParseUint(query.Get("protocol"), 10, 16)
	lowest, errLowest := strconv.ParseUint(query.Get("lowestOperator"), 10, 16)
	if errProtocol != nil || errLowest != nil {
		return Caller{}, errors.New("protocol and lowestOperator must be numbers from 0 to 65535")
	}

	c := Caller{ID: query.Get("gateway"), Protocol: int(protocol), LowestOperator: int(lowest)}
	if !ValidSession(c.ID) {
		return Caller{}, errors.New("the gateway's ID must be 1 to 64 URL-safe characters")
	}
	return c, nil
}
