package monitor

import (
	"fmt"
	"time"
)

// fewestTimeouts shows a client's timeout. Fewer requests may have been cancelled.
const fewestTimeouts = 3

// requestAdvice names each mistake that the requests of a run show, once.
type requestAdvice struct{ namedTimeout, namedPrivate, namedHost, namedMetadata bool }

func (a *requestAdvice) poll(o *Options) {
	state := o.State()
	// A crawler that is told to stop leaves the queue too.
	if !a.namedTimeout && state.LeftQueue >= fewestTimeouts && !o.WasSignaled() {
		a.namedTimeout = true
		o.Say(fmt.Sprintf("the client gives up requests after about %s, while they are still queued in the gateway; "+
			"raise its timeout to 180 seconds (in Colly with SetRequestTimeout), or to ten seconds above a shorter --wait", state.LeftAfter.Duration().Round(time.Second)))
	}

	if !a.namedPrivate && state.PrivateHost != "" {
		a.namedPrivate = true
		o.Say(fmt.Sprintf("add %s to NO_PROXY if it is your own service; the gateway has refused it, because it is local or private; "+
			"to crawl it through the proxies, list its range in --allow-destinations", state.PrivateHost))
	}

	if !a.namedHost && state.BareHost != "" {
		a.namedHost = true
		o.Say(fmt.Sprintf("the command asks the proxies for %s, a name without a dot, which they probably cannot resolve; "+
			"if it is a service of your own network, add it to NO_PROXY", state.BareHost))
	}

	if !a.namedMetadata && state.MetadataService != "" {
		a.namedMetadata = true
		o.Say(fmt.Sprintf("the gateway has refused %s, a metadata service; if a cloud's SDK gets its credentials there, add it to NO_PROXY, "+
			"but then a page that redirects there is fetched from this host too", state.MetadataService))
	}
}
