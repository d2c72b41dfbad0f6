package standalone

import (
	"encoding/json"
	"os"
)

const receiverFile = "notifications.json"

// Receiver is how the last post to --notify-url has ended. At most one of its fields is set.
type Receiver struct {
	// Accepted is the digest of the URL that has accepted the message.
	Accepted string `json:"accepted,omitempty"`
	Failure  string `json:"failure,omitempty"`
}

// Receiver returns what SaveReceiver has saved, or the zero value.
func (d Dir) Receiver() (r Receiver) {
	if data, err := os.ReadFile(d.path(receiverFile)); err == nil {
		_ = json.Unmarshal(data, &r) // A damaged file only causes another test message.
	}
	return r
}

// SaveReceiver writes r if it has changed. It must not be called concurrently.
func (d Dir) SaveReceiver(r Receiver) error {
	if r == d.Receiver() {
		return nil
	}
	return writeJSON(d.path(receiverFile), r)
}
