// Package runapi has what a gateway tells epx run about the requests of its command, and the private
// protocol between epx run and a gateway that it shares with others. The two can be of different
// releases, so a change that breaks the previous release's epx run needs an upgrade step in the
// changelog.
//
// epx run chooses an ID, and sends plain proxy requests for the paths below with FollowWord and the
// ID in its user name. The command's user name has MemberWord and the ID. An ID belongs to its
// principal, so the same ID of another principal is another run.
package runapi

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

// These prefixes, followed by the ID of an epx run, are words in a proxy user name. FollowWord
// marks the requests of epx run itself, and MemberWord marks those of its command.
const (
	FollowWord = "follow/"
	MemberWord = "run/"
)

// These are the paths that epx run requests from a shared gateway. The host in the URL does not matter.
const (
	// StreamPath is the path that epx run requests to register with the gateway. The response has
	// one Message per line, and the gateway tracks the run until that response ends.
	StreamPath = "/stream"
	// StopPath is the path that epx run requests when its command has been told to stop. For the
	// next StoppingTime, the command's requests leave the gateway's queues instead of waiting.
	StopPath = "/stop"
	// EndPath is the path that epx run requests when its command has ended. It asks for the last
	// Message.
	EndPath = "/end"
)

// StoppingTime is how long a command counts as stopping after a signal. The time is limited,
// because an interpreter or a shell survives Ctrl-C and keeps running.
const StoppingTime = 2 * time.Minute

// CodeSeveralGateways is the error code with which a gateway refuses to track an epx run, because
// the gateway is one of several replicas.
const CodeSeveralGateways = "several_gateways"

// Message is one line of the stream from the gateway to epx run. A message with a State is sent at
// least every quarter of a second.
type Message struct {
	Outcome *losses.Outcome `json:"outcome,omitzero"`
	Revoked *losses.Copies  `json:"revoked,omitzero"`
	State   *State          `json:"state,omitzero"`
	// Complete marks the last message of a stream that has left nothing out.
	Complete bool `json:"complete,omitzero"`
	// Broken says why a stream ends without being complete.
	Broken string `json:"broken,omitzero"`
}

// State is a snapshot of the progress and the usage of one epx run.
type State struct {
	// Waiting counts the requests that have no response yet. Receiving counts the open tunnels and
	// the pages that are on their way to the client. Both are as in losses.Progress.
	Waiting   int64 `json:"waiting,omitzero"`
	Receiving int64 `json:"receiving,omitzero"`
	// WaitingFor has some of the hosts for which requests are waiting.
	WaitingFor []string `json:"waitingFor,omitempty"`
	// LeftQueue counts the requests whose clients timed out while the requests were queued.
	LeftQueue int64 `json:"leftQueue,omitzero"`
	// LeftAfter is how old the last request that LeftQueue counts was when its client timed out.
	LeftAfter gatewayapi.Millis `json:"leftAfter,omitzero"`
	// PrivateHost is the first local or private host that the gateway has refused, or empty. It is
	// never a metadata service.
	PrivateHost string `json:"privateHost,omitzero"`
	// BareHost is the first host without a dot that the gateway has not refused as private, or
	// empty. Such a name usually belongs to the local network.
	BareHost string `json:"bareHost,omitzero"`
	// MetadataService is the last address of a cloud's metadata service that the gateway has
	// refused, or empty.
	MetadataService string `json:"metadataService,omitzero"`
	// Events counts, by kind, the connection events of the clients whose proxy user name has the ID
	// of this epx run.
	Events [clientevent.NumEvents]int64 `json:"events"`
	// Usage has the requests, their results, bytes and cost, and the use of the cache.
	Usage gatewayapi.Usage `json:"usage"`
	// Findings names the conclusions that the gateway has reported about the principal of this epx
	// run, as opposed to those about a site.
	Findings []FindingKey `json:"findings,omitempty"`
	// BudgetRefusals has the first reasons for which Budgets have refused requests of this epx run.
	BudgetRefusals []BudgetRefusal `json:"budgetRefusals,omitempty"`
	// Rejections counts the tries to which a site has responded with a block or a server error.
	Rejections   int64        `json:"rejections,omitzero"`
	VendorErrors VendorErrors `json:"vendorErrors,omitzero"`
	// ProxyRefusal is the last refusal of a tunnel, unless its host has responded since.
	ProxyRefusal ProxyRefusal `json:"proxyRefusal,omitzero"`
}

// ProxyRefusal describes a tunnel that a proxy has refused. It has none of the proxy's words, which
// can hold another principal's URL.
type ProxyRefusal struct {
	Host string `json:"host"`
	// Status is the proxy's HTTP status, or 0 if that is not known.
	Status int `json:"status,omitzero"`
}

// BudgetRefusal counts the requests that a Budget has refused for the same reason.
type BudgetRefusal struct {
	// Reason is the text that the clients have got. It names the Budget, and says when it refills.
	Reason   string `json:"reason"`
	Requests int64  `json:"requests"`
}

// FindingKey identifies a finding, which is a conclusion that the gateway reports to the operator
// about the trouble at one host.
type FindingKey struct {
	Host       string                `json:"host"`
	Conclusion gatewayapi.Conclusion `json:"conclusion"`
}

// RejectedResponse is the first response of a host with one kind of rejection.
type RejectedResponse struct {
	Host string
	// Kind is the name of its site.Sign.
	Kind   string
	Status int
	// Body is the decoded start of the body.
	Body []byte
}

// VendorErrors counts the tries to which a proxy has responded with an error of its own.
type VendorErrors struct {
	Count int64 `json:"count"`
	// Status is that of the last such error that had one, or 0.
	Status int `json:"status,omitzero"`
}
