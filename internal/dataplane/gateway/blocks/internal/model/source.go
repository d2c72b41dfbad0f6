package model

// Source says how the URL of a control request is known.
type Source uint8

// The sources.
const (
	None Source = iota
	// LastChoice is as in ownership.AsLastChoice.
	LastChoice
	// FrontPage has not been fetched by a client. A site may serve it to an exit that it bans from other pages.
	FrontPage
	// Fetched has worked for a client. Verified also says that the site accepts a random parameter, with which caches pass a request on.
	Fetched
	Verified
	// Stated is a Site's controlPath, which is sent as it is written.
	Stated
)
