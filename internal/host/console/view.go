package console

import (
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// patience is how long a page waits for its feeds before it shows their previous values.
const patience = 100 * time.Millisecond

// window is a period that traffic can be shown for.
type window struct {
	Name, Label string
	// step is that of charts, and siteStep that of one site, whose history is coarser.
	length, step, siteStep time.Duration
}

// windows returns the choices. The first is the default.
func windows() []window {
	return []window{
		{"15m", "15 minutes", 15 * time.Minute, 10 * time.Second, 30 * time.Second},
		{"1h", "hour", time.Hour, time.Minute, 5 * time.Minute},
		{"24h", "24 hours", 24 * time.Hour, time.Hour, time.Hour},
	}
}

// covers describes the time that w has traffic for. The operator keeps that only in memory, so
// there is none from before it started, which is the zero time if it is unknown.
func (w window) covers(started time.Time) string {
	if time.Since(started) < w.length {
		return "since the start at " + started.Local().Format("15:04")
	}
	return "in the last " + w.Label
}

// view is one request for a page. Templates get it, with what the page function returned in Data.
type view struct {
	c *Console
	r *http.Request
	// deadline ends the wait for feeds.
	deadline time.Time

	Section, Title string
	Query          url.Values
	Window         window
	// Covers says which time the traffic of the Window is from.
	Covers          string
	Namespace, CSRF string
	// CanAct says that actions are allowed, and CanEdit that they can also change Kubernetes objects.
	CanAct, CanEdit bool
	// Down is why the operator cannot be used, and LastSeen when it last could.
	Down     error
	LastSeen time.Time
	// Diagnoser is the command that finds the cause of Down.
	Diagnoser string
	// Notices name the feeds that failed. Loading says that one has no value yet.
	Notices []string
	Loading bool
	// HasCluster says that the console can read what only Kubernetes has: pools, providers,
	// conditions and Events.
	HasCluster bool
	// FormerPool is set on the page of a proxy that has left that pool.
	FormerPool string
	Data       any

	// proxies is by namespace/name, and nil until ProxyLabel needs it.
	proxies map[string]*client.Proxy
	// columns is nil until Has needs it.
	columns *columns
}

func (c *Console) page(name, section string, data func(*view) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := &view{
			c: c, r: r, deadline: time.Now().Add(patience), Section: section,
			Title: section, Query: r.URL.Query(), Window: windows()[0],
			Namespace: c.o.Namespace, CSRF: c.csrf, CanAct: !c.o.ReadOnly,
			CanEdit: !c.o.ReadOnly && c.o.Kube != nil, HasCluster: c.o.Kube != nil,
		}
		if search := searchOf(v.Query.Get("q")); search != v.Query.Get("q") {
			http.Redirect(w, r, v.With("q", search), http.StatusSeeOther) //nolint:gosec // the path is this page's
			return
		}
		for _, w := range windows() {
			if w.Name == v.Query.Get("window") {
				v.Window = w
			}
		}

		ping := peek(v, c.feeds.ping)
		v.Down, v.LastSeen, v.Diagnoser = ping.err, ping.at, c.diagnoser()
		if v.Down != nil && v.FollowsRun() && c.o.Run.HasEnded() { // Its summary is on its way.
			v.Down = nil
		}
		v.Covers = v.Window.covers(peek(v, c.feeds.status).value.LeadingSince)
		v.Data = data(v)
		render(w, http.StatusOK, name, v, c.o.Run)
	}
}

// peek returns what f has by the view's deadline, and tells the user nothing about it.
func peek[T any](v *view, f *feed[T]) reading[T] {
	ctx, cancel := context.WithDeadline(v.r.Context(), v.deadline)
	defer cancel()
	return f.get(ctx)
}

// readAPI reads a feed of the operator. While the operator is down, one banner stands for the
// errors of all of them.
func readAPI[T any](v *view, f *feed[T]) reading[T] {
	got := peek(v, f)
	if v.Down != nil {
		got.err = nil
	}
	v.note(f.what, got.at, got.err)
	return got
}

func fromAPI[T any](v *view, f *feed[T]) T { return readAPI(v, f).value }

// fromCluster reads a feed of what only Kubernetes has. Without that, the page leaves it out.
func fromCluster[T any](v *view, f *feed[T]) (value T) {
	got := peek(v, f)
	if errors.Is(got.err, errNoCluster) {
		return value
	}
	v.note(f.what, got.at, got.err)
	return got.value
}

func (v *view) note(what string, fetched time.Time, err error) {
	if err != nil {
		v.Notices = append(v.Notices, fmt.Sprintf("Cannot read %s: %v", what, err))
	} else if fetched.IsZero() {
		v.Loading = true
	}
}

func (v *view) usage() usageFeeds { return v.c.feeds.usage[v.Window.Name] }

// Shows reports whether the console has that section.
func (v *view) Shows(section string) bool {
	needsCluster := section == "Pools" || section == "Providers"
	return v.HasCluster || !needsCluster
}

// IsRun reports whether the console shows an epx run, to which no command can add an object.
func (v *view) IsRun() bool { return v.c.o.Advice.Kind == diagnosis.Run }

// FollowsRun reports whether the page can wait for the summary of a run.
func (v *view) FollowsRun() bool { return v.c.o.Run != nil }

// diagnoser returns the command that says why the operator does not respond.
func (c *Console) diagnoser() string {
	if c.o.Run != nil {
		return "epx status" + c.o.Run.Flag
	}
	return "epx doctor"
}

// TokenRejected reports whether the operator responds, but no longer accepts the console's token.
func (v *view) TokenRejected() bool { return errors.Is(v.Down, client.ErrUnauthorized) }

// ProxyLabel returns how the user knows the proxy namespace/name.
func (v *view) ProxyLabel(key string) string {
	if v.proxies == nil {
		all := peek(v, v.c.feeds.proxies).value
		v.proxies = make(map[string]*client.Proxy, len(all))
		for i := range all {
			v.proxies[all[i].Namespace+"/"+all[i].Name] = &all[i]
		}
	}

	if p := v.proxies[key]; p != nil {
		return diagnosis.ProxyLabel(p, withoutNamespace)
	}
	return withoutNamespace(key)
}

// Home returns what the path of each page and action begins with.
func (v *view) Home() string { return v.c.home }

// To returns a link to path that keeps the window. pairs are names and values of parameters.
func (v *view) To(path string, pairs ...string) string {
	return link(v.Home()+path, url.Values{}, append(pairs, "window", v.Query.Get("window")))
}

// With returns a link to this page with some parameters changed. An empty value removes one.
func (v *view) With(pairs ...string) string {
	return link(v.Home()+v.r.URL.Path, maps.Clone(v.Query), pairs)
}

func link(path string, query url.Values, pairs []string) string {
	for i := 0; i+1 < len(pairs); i += 2 {
		if query.Set(pairs[i], pairs[i+1]); pairs[i+1] == "" {
			query.Del(pairs[i])
		}
	}
	return (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(functions()).ParseFS(files, "templates/*.html"))
})

// render writes a page. run is the epx run that its advice is about, or nil.
func render(w http.ResponseWriter, status int, name string, v *view, run *Run) {
	var page strings.Builder
	if err := templates().ExecuteTemplate(&page, name+".html", v); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, run.addFlag(page.String()))
}
