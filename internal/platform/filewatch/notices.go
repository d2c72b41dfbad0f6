package filewatch

import "github.com/fsnotify/fsnotify"

// notices holds the watch for the file system events of a directory. Its channels are nil while
// there is no watch.
type notices struct {
	folder string
	from   *fsnotify.Watcher
	events chan fsnotify.Event
	errors chan error
}

// subscribe starts or renews the watch on the directory. Calling it repeatedly is useful, because
// the watch is lost when the directory is replaced.
func (n *notices) subscribe() {
	if n.from == nil {
		from, err := fsnotify.NewWatcher()
		if err != nil {
			return
		}
		n.from, n.events, n.errors = from, from.Events, from.Errors
	}

	if n.from.Add(n.folder) != nil {
		n.close()
	}
}

func (n *notices) close() {
	if n.from != nil {
		_ = n.from.Close()
	}
	n.from, n.events, n.errors = nil, nil, nil
}
