package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

const (
	// The watcher pauses for watchPause, or for watchFactor times as long as its last sample took, up to longestWatchPause. A large
	// fleet is thus read less often, but before the last 30 seconds of a site's traffic are forgotten.
	watchPause, longestWatchPause = 5 * time.Second, 25 * time.Second
	watchFactor                   = 20
)

// watcher repeats epx status inside epx up and epx serve, and logs and posts what changes.
type watcher struct {
	app    *app
	events io.Writer
	// webhook is nil without --notify-url.
	webhook *attention.Webhook
	// sender names this host in a message.
	sender string

	tracker     attention.Tracker
	conclusions attention.Conclusions
	// items are those of the last sample that succeeded.
	items []attention.Item
}

// startWatcher watches the installation of dir until ctx ends.
func (a *app) startWatcher(ctx context.Context, dir standalone.Dir, up *standalone.Running, webhook *attention.Webhook) error {
	events, err := dir.OpenEvents()
	if err != nil {
		return err
	}
	w := &watcher{app: &app{name: a.name, dataDir: a.dataDir, pinned: dir, notes: a.notes}, events: events, webhook: webhook}
	w.sender, _ = os.Hostname() // A message is still of use without it.
	if up.Public != nil {
		w.sender = up.Public.Host
	}
	w.log(attention.Event{At: time.Now(), Text: dir.Command() + " has started"})
	if a.contained { // A container prints the log.
		w.app.notes = io.Discard
	}
	if webhook != nil {
		go webhook.Run(ctx, w.notPosted)
	}
	go w.run(ctx)
	return nil
}

func (w *watcher) run(ctx context.Context) {
	for pause := watchPause; ; {
		select {
		case <-ctx.Done():
			w.log(attention.Event{At: time.Now(), Text: "Stopping on request"})
			return
		case <-time.After(pause):
		}
		began := time.Now()
		w.sample(ctx)
		pause = min(max(watchPause, watchFactor*time.Since(began)), longestWatchPause)
	}
}

func (w *watcher) sample(ctx context.Context) {
	s, err := w.status(ctx)
	if ctx.Err() != nil {
		return
	}
	now := time.Now()
	var failure []attention.Item
	if err == nil {
		w.items = s.items
		for _, event := range w.conclusions.Update(now, s.sites) {
			w.log(event)
		}
	} else { // Nothing is known to have ended.
		failure = about("that the status cannot be read", "the status cannot be read: "+w.app.withSpace(err).Error())
	}
	for _, change := range w.tracker.Update(now, append(failure, w.items...)) {
		w.tell(attention.Event{At: now, Host: change.Host, Text: change.String()})
		w.post(change.String())
	}
}

// status keeps the connection to the API for later samples.
func (w *watcher) status(ctx context.Context) (*status, error) {
	c, err := w.app.api(ctx)
	if err != nil {
		return nil, err
	}
	w.app.own = c
	return w.app.status(ctx)
}

func (w *watcher) log(e attention.Event) {
	e.Host = printable(cmp.Or(e.Host, "-"), "")
	e.Text = printable(e.Text, "")
	fmt.Fprintln(w.events, e)
}

// tell logs an event, and shows it in the terminal or the journal.
func (w *watcher) tell(e attention.Event) {
	w.log(e)
	fmt.Fprintln(w.app.notes, e.At.Format(time.RFC3339), printable(e.Text, ""))
}

func (w *watcher) post(text string) {
	if w.webhook == nil {
		return
	}
	if err := w.webhook.Post(fmt.Sprintf("%s (epx on %s)", printable(text, ""), w.sender)); err != nil {
		w.notPosted(err)
	}
}

func (w *watcher) notPosted(err error) {
	w.tell(attention.Event{At: time.Now(), Text: "A message was not posted to --notify-url: " + err.Error()})
}
