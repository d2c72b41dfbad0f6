package http2

import "time"

const (
	// defaultWindow, defaultFrameSize and defaultTableSize apply until SETTINGS change them. maxWindow is the protocol's limit.
	defaultWindow, defaultFrameSize, defaultTableSize, maxWindow = 65535, 16 << 10, 4096, 1<<31 - 1
	// maxSize bounds a frame and a table of fields, whatever a mirrored client has allowed.
	maxSize = 1 << 20
	// maxStreams bounds the open streams of a connection. It is above the limits of common servers, because Java fails the requests
	// beyond it. browserStreams is how many a browser opens at most.
	maxStreams, browserStreams = 1000, 256
	// maxFirstStream bounds the ID of the first request to a site, so that a client cannot leave a connection without IDs.
	maxFirstStream = 1023
	// maxPushes is how many resources a site may push with one response before they count as overhead.
	maxPushes = 100
	// maxResponseHeaderBytes is as for HTTP/1.1, and maxInterim bounds the 1xx responses to one request.
	maxResponseHeaderBytes, maxInterim = 256 << 10, 16

	// Streams wait while writeBacklog bytes are waiting for the socket. A peer that lets maxPending pile up is cut off.
	writeBacklog, maxPending = 64 << 10, 1 << 20
	// lingerTime is how long a client may go on with an upload whose response it has.
	lingerTime = 5 * time.Second
	// closeTime is how long the peer may take to read the last frames.
	closeTime = time.Second

	// freeBacklog is how much a stream may hold that its consumer has not read. It holds more, up to maxBacklog, only if its connection's
	// account has room for that.
	freeBacklog, maxBacklog = 128 << 10, 16 << 20
	// minConnectionWindow is what the window of a connection to a site grows to. It bounds no memory.
	minConnectionWindow = 8 << 20
	// uploadPerMillisecond is the speed for which the window of an upload is sized, about 1 Gbit/s.
	uploadPerMillisecond = 128 << 10
	// maxKept bounds what is kept of an upload. A site that refuses a stream gets no more than its first window, which is 1 MiB for Go.
	maxKept = 2 << 20
)

// overhead is a budget for frames that carry no content, which floods consist of. Time and content refill it.
type overhead struct {
	spent    int
	refilled time.Time
	// updates counts the WINDOW_UPDATE frames that are free, because they follow content. They can come long after it.
	updates int
	// resets counts the RST_STREAM frames that are free, because they follow a response. A browser that leaves a page resets all its parts.
	resets int
}

const (
	maxOverhead, overheadPerSecond = 4000, 100
	// resetCost is higher than that of other frames, because the stream has started a request.
	resetCost = 10
	// contentCredit allows for the other frames that follow a frame with content.
	contentCredit = 4
	// usefulWait is after how long a client that resets a stream has merely given up waiting.
	usefulWait = 100 * time.Millisecond
	// bytesPerUnit is how much of a large frame costs as much as a small one, and how much content may be followed by one WINDOW_UPDATE.
	bytesPerUnit = 256
)

// spend reports whether the budget allows cost.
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
