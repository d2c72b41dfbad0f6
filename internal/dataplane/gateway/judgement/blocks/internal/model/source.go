package model

// Source says how the URL of a control request is known. A higher Source is better evidence.
type Source uint8

// The sources of a control URL, from the weakest evidence to the strongest.
const (
	// None means that no URL is available for a control request.
	None Source = iota
	// LastChoice is a page of the crawl whose link may work only once (ownership.AsLastChoice).
	LastChoice
	// FrontPage is "/", which no client has fetched. A site may serve it to an exit that it bans
	// from other pages.
	FrontPage
	// Fetched is a URL that has worked for a client.
	Fetched
	// Verified is like Fetched, at a site that is known to accept a random parameter. Caches pass
	// on a request that has such a parameter.
	Verified
	// Stated is a Site's controlPath, which is sent as it is written.
	Stated
)
