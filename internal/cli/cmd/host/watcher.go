package host

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

const (
	// The watcher pauses for watchPause, or for watchFactor times as long as its last sample took, up to longestWatchPause. A large
	// fleet is thus read less often, but before the last 30 seconds of a site's traffic are forgotten.
	watchPause, longestWatchPause = 5 * time.Second, 25 * time.Second
	watchFactor                   = 20
)

// watcher repeats epx status inside epx up and epx serve, and logs and posts what changes.
type watcher struct {
	installation *factory.Installation
	// events is the log, and notes is the terminal or the journal.
	events, notes io.Writer
	// webhook is nil without --notify-url.
	webhook *attention.Webhook

	tracker     attention.Tracker
	conclusions attention.Conclusions
	// items are those of the last sample that succeeded.
	items []attention.Item
}

// start watches the installation of dir until ctx ends.
func (w *watcher) start(ctx context.Context, dir standalone.Dir, up *standalone.Running) error {
	events, err := dir.OpenEvents()
	if err != nil {
		return err
	}
	w.events = events
	w.log(attention.Event{At: time.Now(), Text: dir.Command() + " has started"})
	if dir.Receiver().Failure != "" { // It is from an earlier run, which may have had another URL.
		w.saveReceiver(dir, standalone.Receiver{})
	}
	if w.webhook != nil {
		w.startWebhook(ctx, dir, up)
	}
	go w.run(ctx)
	return nil
}

// startWebhook tests a URL that has not accepted the last message, so that a mistake shows before the first real alert.
func (w *watcher) startWebhook(ctx context.Context, dir standalone.Dir, up *standalone.Running) {
	sender, _ := os.Hostname() // A message is still of use without it.
	if up.Public != nil {
		sender = up.Public.Host
	}
	working := standalone.Receiver{Accepted: w.webhook.Digest()}
	if dir.Receiver() != working {
		w.post(attention.Greeting)
	}
	go w.webhook.Run(ctx, sender, func(err error) {
		if err == nil {
			w.saveReceiver(dir, working)
			return
		}
		w.notPosted(err)
		w.saveReceiver(dir, standalone.Receiver{Failure: err.Error()})
	})
}

func (w *watcher) saveReceiver(dir standalone.Dir, r standalone.Receiver) {
	if err := dir.SaveReceiver(r); err != nil {
		w.tell(attention.Event{At: time.Now(), Text: "epx status may be out of date about --notify-url: " + err.Error()})
	}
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
	s, err := report.ReadStatus(ctx, w.installation)
	if ctx.Err() != nil {
		return
	}
	now := time.Now()
	var failure []attention.Item
	if err == nil {
		w.items = s.Items
		for _, event := range w.conclusions.Update(now, s.Sites) {
			w.log(event)
		}
	} else { // Nothing is known to have ended.
		failure = []attention.Item{{
			Subject: "that the status cannot be read",
			Text:    "the status cannot be read: " + report.WithDiskProblem(w.installation, err).Error(),
		}}
	}
	for _, change := range w.tracker.Update(now, append(failure, w.items...)) {
		w.tell(attention.Event{At: now, Host: change.Host, Text: change.String()})
		if change.Subject != report.ReceiverSubject { // It could only arrive when it is no longer true.
			w.post(change.String())
		}
	}
}

func (w *watcher) log(e attention.Event) {
	e.Host = output.Printable(cmp.Or(e.Host, "-"), "")
	e.Text = output.Printable(e.Text, "")
	fmt.Fprintln(w.events, e)
}

// tell logs an event, and shows it in the terminal or the journal.
func (w *watcher) tell(e attention.Event) {
	w.log(e)
	fmt.Fprintln(w.notes, e.At.Format(time.RFC3339), output.Printable(e.Text, ""))
}

func (w *watcher) post(text string) {
	if w.webhook == nil {
		return
	}
	if err := w.webhook.Post(output.Printable(text, "")); err != nil {
		w.notPosted(err)
	}
}

func (w *watcher) notPosted(err error) {
	w.tell(attention.Event{At: time.Now(), Text: "A message was not posted to --notify-url: " + err.Error()})
}
