package http2

import "time"

const (
	// defaultWindow, defaultFrameSize and defaultTableSize apply until SETTINGS change them.
	// maxWindow is the protocol's limit.
	defaultWindow, defaultFrameSize, defaultTableSize, maxWindow = 65535, 16 << 10, 4096, 1<<31 - 1
	// maxSize bounds the size of a frame and of the HPACK table, whatever a mirrored client has
	// allowed.
	maxSize = 1 << 20
	// maxStreams bounds the open streams of a connection. It is above the limits of common servers,
	// because Java fails the requests beyond it. browserStreams is how many a browser opens at most.
	maxStreams, browserStreams = 1000, 256
	// maxFirstStream bounds the stream ID of the first request to a site, so that a client cannot
	// make the connection run out of IDs.
	maxFirstStream = 1023
	// maxPushes is how many resources a site may push with one response before they count as overhead.
	maxPushes = 100
	// maxResponseHeaderBytes is as for HTTP/1.1, and maxInterim bounds the 1xx responses to one request.
	maxResponseHeaderBytes, maxInterim = 256 << 10, 16

	// Streams wait while writeBacklog bytes are waiting for the socket. A peer that lets maxPending
	// pile up is cut off.
	writeBacklog, maxPending = 64 << 10, 1 << 20
	// lingerTime is how long a client may go on with an upload after it has received the response.
	lingerTime = 5 * time.Second
	// closeTime is how long the peer may take to read the last frames.
	closeTime = time.Second

	// freeBacklog is how much a stream may hold that its consumer has not read. It holds more, up
	// to maxBacklog, only if its connection's account has room for that.
	freeBacklog, maxBacklog = 128 << 10, 16 << 20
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
	maxOverhead, overheadPerSecond = 4000, 100
	// resetCost is what a reset costs of the overhead budget. It is more than other frames cost,
	// because the stream has already started a request.
	resetCost = 10
	// contentCredit is what a frame with content refunds to the overhead budget, to allow for the
	// frames without content that follow it.
	contentCredit = 4
	// usefulWait is the age of a stream from which a reset only means that the client has given up
	// waiting, and so costs nothing.
	usefulWait = 100 * time.Millisecond
	// bytesPerUnit is how many bytes of a large frame cost as much of the overhead budget as one
	// small frame. It is also how many bytes of content earn the peer one free WINDOW_UPDATE.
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
