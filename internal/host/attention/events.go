package attention

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// Event is a line of the log. Its fields are separated by tabs, and must not contain tabs or line
// breaks.
type Event struct {
	At time.Time
	// Host is "-" in the log unless the event is about a site.
	Host, Text string
}

// String returns the line without its end.
func (e Event) String() string { return e.At.Format(time.RFC3339) + "\t" + e.Host + "\t" + e.Text }

// ReadEvents returns the last events about host from the files, of which the oldest comes first. The
// newest event comes first. It skips missing files, and lines that a crash or a full disk has damaged.
func ReadEvents(paths []string, host string, most int) (events []Event, _ error) {
	for _, path := range paths {
		more, err := readFile(path, host, most)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		events = append(events, more...)
	}
	slices.Reverse(events)
	return events[:min(len(events), most)], nil
}

func readFile(path, host string, most int) (events []Event, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read

	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for field := "\t" + host + "\t"; lines.Scan(); {
		stamp, text, found := strings.Cut(lines.Text(), field)
		if !found {
			continue
		}
		if at, err := time.Parse(time.RFC3339, stamp); err == nil {
			events = append(events[max(0, len(events)+1-most):], Event{At: at, Host: host, Text: text})
		}
	}
	return events, lines.Err()
}
