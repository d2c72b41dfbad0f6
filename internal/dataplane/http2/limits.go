package http2

import "time"

const (
	// defaultWindow is the flow-control window until SETTINGS change it.
	defaultWindow = 65535
	// defaultFrameSize is the maximum size of a frame until SETTINGS change it.
	defaultFrameSize = 16 << 10
	// defaultTableSize is the size of the HPACK table until SETTINGS change it.
	defaultTableSize = 4096
	// maxWindow is the protocol's limit for a flow-control window.
	maxWindow = 1<<31 - 1
	// maxSize bounds the size of a frame and of the HPACK table, even if the client whose settings
	// are copied to a site has allowed more.
	maxSize = 1 << 20
	// maxStreams bounds the open streams of a connection. It is above the limits of common servers,
	// because Java clients fail the requests that exceed the limit.
	maxStreams = 1000
	// browserStreams is how many streams a browser opens at most.
	browserStreams = 256
	// maxFirstStream bounds the stream ID of the first request to a site, so that a client cannot
	// make the connection run out of IDs.
	maxFirstStream = 1023
	// maxPushes is how many resources a site may push with one response. Further pushes are charged
	// to the overhead budget, which limits frames without content.
	maxPushes = 100
	// maxResponseHeaderBytes bounds the head of a response, at the same size as for HTTP/1.1.
	maxResponseHeaderBytes = 256 << 10
	// maxInterim bounds the 1xx responses to one request.
	maxInterim = 16

	// writeBacklog is the number of unwritten bytes at which streams wait for the socket.
	writeBacklog = 64 << 10
	// maxPending is the number of unwritten bytes beyond which a peer that does not read is cut
	// off.
	maxPending = 1 << 20
	// lingerTime is how long a client may go on with an upload after it has received the response.
	lingerTime = 5 * time.Second
	// closeTime is how long the peer may take to read the last frames.
	closeTime = time.Second

	// freeBacklog is how many bytes a stream may always hold that its consumer has not read.
	freeBacklog = 128 << 10
	// maxBacklog bounds the unread bytes of a stream. A stream holds more than freeBacklog only if
	// its connection's memory budget has room for the excess.
	maxBacklog = 16 << 20
	// minConnectionWindow is the size to which the receive window of a connection to a site grows.
	// That window does not limit memory use.
	minConnectionWindow = 8 << 20
	// uploadPerMillisecond is the speed for which the window of an upload is sized, about 1 Gbit/s.
	uploadPerMillisecond = 128 << 10
	// maxKept bounds the bytes of an upload that are kept so that it can be sent again. A site that
	// refuses a stream has received no more than its initial window, which is 1 MiB for a Go
	// server.
	maxKept = 2 << 20
)

// overhead is a budget for frames that carry no content, because floods consist of such frames. The
// budget is refilled as time passes and as content moves.
type overhead struct {
	spent    int
	refilled time.Time
	// updates is how many more WINDOW_UPDATE frames cost nothing, because they follow content that
	// we have sent. They can arrive long after that content.
	updates int
	// resets is how many more RST_STREAM frames cost nothing, because they follow a response. A
	// browser that leaves a page resets the streams of all its resources.
	resets int
}

const (
	// maxOverhead is the size of the overhead budget, which limits the frames without content that
	// a peer may send. A small frame costs one unit.
	maxOverhead = 4000
	// overheadPerSecond is how many units per second are added to the overhead budget, which limits
	// frames without content.
	overheadPerSecond = 100
	// resetCost is how many units a client's early reset of a stream costs of the overhead budget,
	// which limits frames without content. It is more than other frames cost, because the stream
	// has already started a request. A stream that we reject, a push beyond maxPushes and an
	// unexpected block of fields on a closed stream cost the same.
	resetCost = 10
	// contentCredit is how many units a frame with content adds to the overhead budget, which
	// limits frames without content. It allows for the frames of that kind that follow content.
	contentCredit = 4
	// usefulWait is the age of a stream from which a reset only means that the client has given up
	// waiting, and so costs nothing.
	usefulWait = 100 * time.Millisecond
	// bytesPerUnit is how many bytes of a large frame cost one unit of the overhead budget, which
	// limits frames without content. A small frame costs one unit too. It is also how many bytes of
	// content earn the peer one free WINDOW_UPDATE.
	bytesPerUnit = 256
)

// spend charges cost to the budget, and reports whether the budget covers it.
func (o *overhead) spend(cost int) bool {
	o.spent += cost
	if o.spent <= maxOverhead {
		return true
	}
	now := time.Now()
	o.credit(int(min(now.Sub(o.refilled), time.Hour) * overheadPerSecond / time.Second))
	o.refilled = now
	return o.spent <= maxOverhead
}

func (o *overhead) credit(n int) { o.spent = max(o.spent-n, 0) }
