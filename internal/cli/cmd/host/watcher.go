package host

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

const (
	// The watcher pauses for watchPause, or for watchFactor times as long as its last sample took,
	// up to longestWatchPause. A large fleet is thus read less often, but before the last 30
	// seconds of a site's traffic are forgotten.
	watchPause, longestWatchPause = 5 * time.Second, 25 * time.Second
	watchFactor                   = 20
)

// Watcher repeats epx status inside epx up and epx serve, and logs and posts what changes.
type Watcher struct {
	Installation *factory.Installation
	// Events is the log, and Notes is the terminal or the journal.
	Events, Notes io.Writer
	// Webhook is nil without --notify-url.
	Webhook *attention.Webhook
	Clock   clock.Clock

	tracker     attention.Tracker
	conclusions attention.Conclusions
	// items are those of the last sample that succeeded.
	items []attention.Item
}

// start watches the installation of dir until ctx ends.
func (w *Watcher) start(ctx context.Context, dir standalone.Dir, up *standalone.Running) error {
	events, err := dir.OpenEvents()
	if err != nil {
		return err
	}

	w.Events = events
	w.log(attention.Event{At: w.Clock.Now(), Text: dir.Command() + " has started"})
	if dir.Receiver().Failure != "" { // It is from an earlier run, which may have had another URL.
		w.saveReceiver(dir, standalone.Receiver{})
	}
	if w.Webhook != nil {
		w.startWebhook(ctx, dir, up)
	}

	go w.run(ctx)
	return nil
}

// startWebhook tests a URL that has not accepted the last message, so that a mistake shows before
// the first real alert.
func (w *Watcher) startWebhook(ctx context.Context, dir standalone.Dir, up *standalone.Running) {
	sender, _ := os.Hostname() // A message is still of use without it.
	if up.Public != nil {
		sender = up.Public.Host
	}

	working := standalone.Receiver{Accepted: w.Webhook.Digest()}
	if dir.Receiver() != working {
		w.post(attention.Greeting)
	}
	go w.Webhook.Run(ctx, sender, func(err error) {
		if err == nil {
			w.saveReceiver(dir, working)
			return
		}
		w.notPosted(err)
		w.saveReceiver(dir, standalone.Receiver{Failure: err.Error()})
	})
}

func (w *Watcher) saveReceiver(dir standalone.Dir, r standalone.Receiver) {
	if err := dir.SaveReceiver(r); err != nil {
		w.tell(attention.Event{
			At:   w.Clock.Now(),
			Text: "epx status may be out of date about --notify-url: " + err.Error(),
		})
	}
}

func (w *Watcher) run(ctx context.Context) {
	for pause := watchPause; ; {
		select {
		case <-ctx.Done():
			w.log(attention.Event{At: w.Clock.Now(), Text: "Stopping on request"})
			return
		case <-w.Clock.After(pause):
		}

		began := w.Clock.Now()
		w.Sample(ctx)
		pause = min(max(watchPause, watchFactor*w.Clock.Since(began)), longestWatchPause)
	}
}

// Sample reads the status once, and logs and posts what has changed. It must not be called concurrently.
func (w *Watcher) Sample(ctx context.Context) {
	s, err := report.ReadStatus(ctx, w.Installation)
	if ctx.Err() != nil {
		return
	}

	now := w.Clock.Now()
	var failure []attention.Item
	if err == nil {
		w.items = s.Items
		for _, event := range w.conclusions.Update(now, s.Sites) {
			w.log(event)
		}
	} else { // Nothing is known to have ended.
		failure = []attention.Item{attention.Unreadable(report.WithDiskProblem(w.Installation, err))}
	}

	for _, change := range w.tracker.Update(now, append(failure, w.items...)) {
		w.tell(attention.Event{At: now, Host: change.Host(), Text: change.String()})
		if change.Subject != report.ReceiverSubject { // It could only arrive when it is no longer true.
			w.post(change.String())
		}
	}
}

// alert logs and posts a warning that the terminal or the journal has already got.
func (w *Watcher) alert(sentence string) {
	text := strings.TrimSuffix(sentence, ".") // The webhook appends the sender.
	w.log(attention.Event{At: w.Clock.Now(), Text: text})
	w.post(text)
}

func (w *Watcher) log(e attention.Event) {
	e.Host = output.Printable(cmp.Or(e.Host, "-"), "")
	e.Text = output.Printable(e.Text, "")
	fmt.Fprintln(w.Events, e)
}

// tell logs an event, and shows it in the terminal or the journal.
func (w *Watcher) tell(e attention.Event) {
	w.log(e)
	fmt.Fprintln(w.Notes, e.At.Format(time.RFC3339), output.Printable(e.Text, ""))
}

func (w *Watcher) post(text string) {
	if w.Webhook == nil {
		return
	}
	if err := w.Webhook.Post(output.Printable(text, "")); err != nil {
		w.notPosted(err)
	}
}

func (w *Watcher) notPosted(err error) {
	w.tell(attention.Event{At: w.Clock.Now(), Text: "A message was not posted to --notify-url: " + err.Error()})
}
