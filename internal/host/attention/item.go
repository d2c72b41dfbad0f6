package attention

// Item is something that needs attention. epx status, the console and the webhook show the same items.
type Item struct {
	// Subject names it in a few words, which stay while its text changes. A new Reason, such as
	// that of a Budget which was only nearly spent, is news again.
	Subject, Reason string
	// Text is posted to the webhook, so it must quote nothing from a crawled page.
	Text string
	// About is zero for a problem of the installation as a whole.
	About Object
	// Minor says that crawls go on despite it.
	Minor bool
}

// Object is what an item is about.
type Object struct {
	Kind Kind
	// Name is a host, the name of a provider, or namespace/name. It is empty for several objects.
	Name string
}

// Kind is the kind of an Object.
type Kind string

// The kinds.
const (
	Site     Kind = "site"
	Proxy    Kind = "proxy"
	Pool     Kind = "pool"
	Provider Kind = "provider"
	Budget   Kind = "budget"
)

// Host is empty unless the item is about a site.
func (i Item) Host() string {
	if i.About.Kind != Site {
		return ""
	}
	return i.About.Name
}

// Unreadable returns the item for a failure to read the other items.
func Unreadable(err error) Item {
	return Item{Subject: "the failure to read the status", Text: "the status cannot be read: " + err.Error()}
}
