package compat

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

func TestSavedFlags_AreReadWhole(t *testing.T) {
	eachRelease(t, "flags.json", func(t *testing.T, r release) {
		var stored struct{ Flags standalone.Flags }
		must(t, json.Unmarshal([]byte(read(t, r.file("flags.json"))), &stored))

		got, err := standalone.Dir(r).SavedFlags()
		must(t, err)
		if diff := cmp.Diff(stored.Flags, got); diff != "" {
			t.Errorf("the saved flags (-release +now):\n%s", diff)
		}
	})
}

func TestSavedImport_IsReadWhole(t *testing.T) {
	eachRelease(t, "saved-import.json", func(t *testing.T, r release) {
		stored := read(t, r.file("saved-import.json"))
		_, err := importer.Restore([]byte(stored), nil, sampleTime())
		must(t, err)

		// Moving the data directory writes the import again, which shows every field that was read.
		move := strings.NewReplacer("/srv/epx", "/moved").Replace
		var want, got object
		must(t, json.Unmarshal([]byte(move(stored)), &want))
		must(t, json.Unmarshal(importer.MoveSaved([]byte(stored), move), &got))

		if lost := missing("the import", want, got); lost != "" {
			t.Error(lost)
		}
	})
}

func TestLogOfEvents_IsReadWhole(t *testing.T) {
	eachRelease(t, "events.log", func(t *testing.T, r release) {
		newestFirst := map[string][]attention.Event{}
		for _, line := range slices.Backward(lines(read(t, r.file("events.log")))) {
			columns := strings.Split(line, "\t")
			when, err := time.Parse(time.RFC3339, columns[0])
			must(t, err)
			host := columns[1]
			newestFirst[host] = append(newestFirst[host], attention.Event{At: when, Host: host, Text: columns[2]})
		}

		for host, want := range newestFirst {
			got, err := attention.ReadEvents([]string{r.file("events.log")}, host, len(want)+1)
			must(t, err)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the events about %s (-release +now):\n%s", host, diff)
			}
		}
	})
}

// acceptedByReceiver is what epx saves when the --notify-url of the samples has accepted a message.
func acceptedByReceiver(t *testing.T) standalone.Receiver {
	webhook, err := attention.NewWebhook("https://chat.test/hooks/sample")
	must(t, err)
	return standalone.Receiver{Accepted: webhook.Digest()}
}

func TestReceiver_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}
	must(t, standalone.Dir(*samples).SaveReceiver(acceptedByReceiver(t)))
}

// If the saved URL were not recognized, it would get another test message after the upgrade.
func TestReceiver_IsRecognized(t *testing.T) {
	eachRelease(t, "notifications.json", func(t *testing.T, r release) {
		if got, want := standalone.Dir(r).Receiver(), acceptedByReceiver(t); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
