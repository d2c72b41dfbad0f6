package standalone

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

// Loaded is what epx serve has last made of its files. It outlasts the process, so that the next
// start can tell what it lacks.
type Loaded struct {
	// Namespace is that of the list, and of the objects that name none.
	Namespace string `json:"namespace"`
	// Stored is the digest of the stored manifest that was last read. Rejected says why its objects
	// are not in use, and is usually empty.
	Stored   string `json:"stored"`
	Rejected string `json:"rejected,omitempty"`
	// Objects are the Sites and Budgets in use. Their files have absolute paths.
	Objects []embedded.Origin `json:"objects"`
	// ListPrice is the price of each proxy of the list.
	ListPrice v1alpha1.Price `json:"listPrice,omitzero"`
}

// FileOf returns the user's file that has an object, or "" if none has it.
func (l Loaded) FileOf(kind, namespace, name string) string {
	if i := slices.IndexFunc(l.Objects,
		embedded.Origin{Kind: kind, Namespace: namespace, Name: name}.SameObject); i >= 0 {
		return l.Objects[i].File
	}
	return ""
}

// Loaded returns the zero value if epx serve has recorded nothing in d.
func (d Dir) Loaded() (l Loaded, err error) {
	data, err := os.ReadFile(d.path(loadedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	} else if err != nil {
		return l, err
	}

	if err := json.Unmarshal(data, &l); err != nil {
		return Loaded{}, fmt.Errorf("%s is damaged: %w", d.path(loadedFile), err)
	}
	return l, nil
}

// Advice describes the epx serve of d for the advice about Sites and Budgets.
func (d Dir) Advice() diagnosis.Installation {
	return diagnosis.Installation{Kind: diagnosis.Serve, FileOf: func(kind, namespace, name string) string {
		loaded, _ := d.Loaded() // The advice then has epx edit, which reports the error.
		return loaded.FileOf(kind, namespace, name)
	}}
}

// loadRecorder writes Loaded, and tells the user of each Budget that has gone with its file.
type loadRecorder struct {
	dir    Dir
	notify func(string)
	// alert is as in Options.
	alert func(string)
	last  Loaded
	// started is false until the first load of this process.
	started bool
}

// newLoadRecorder must be called before inputs are given to embedded.Start.
func newLoadRecorder(dir Dir, inputs *embedded.Inputs, notify, alert func(string)) *loadRecorder {
	last, _ := dir.Loaded() // Only a forced start gets here with a damaged record.
	last.Namespace = inputs.Namespace
	last.ListPrice = listPrice(inputs)
	return &loadRecorder{dir: dir, notify: notify, alert: alert, last: last}
}

func (r *loadRecorder) record(load embedded.Load) {
	next := Loaded{
		Namespace: r.last.Namespace, ListPrice: r.last.ListPrice,
		Stored: digest(load.Stored), Objects: slices.Clone(load.Origins),
	}
	if load.Rejected != nil {
		next.Rejected = load.Rejected.Error()
	}

	for i := range next.Objects {
		next.Objects[i].File = absolute(next.Objects[i].File)
	}
	for _, before := range r.last.Objects {
		switch i := slices.IndexFunc(next.Objects, before.SameObject); {
		case before.Kind != v1alpha1.KindBudget:
		case i < 0:
			r.warnOfDropped(before)
		case before.File != "" && next.Objects[i].File == "":
			r.warn(fmt.Sprintf("Warning: the budget %s/%s no longer comes from %s, so the one that a command has stored applies again, "+
				"and may allow more. epx get budgets shows its limit.", before.Namespace, before.Name, before.File))
		}
	}

	r.last = next
	r.started = true
	if err := writeJSON(r.dir.path(loadedFile), next); err != nil {
		r.notify(fmt.Sprintf("Warning: commands cannot tell which Sites and Budgets are in use: %v.", err))
	}
}

func (r *loadRecorder) warnOfDropped(budget embedded.Origin) {
	name := budget.Namespace + "/" + budget.Name
	switch {
	case budget.File == "" && r.started:
		r.notify(fmt.Sprintf("The budget %s was deleted.", name))
	case budget.File == "":
		r.warn(fmt.Sprintf("Warning: the budget %s no longer limits anything, because it has gone from %s.",
			name, r.dir.StoredObjects()))
	case r.started:
		r.warn(fmt.Sprintf("Warning: the budget %s no longer limits anything, because it has gone from %s.",
			name, budget.File))
	default:
		r.warn(fmt.Sprintf("Warning: the budget %s no longer limits anything. The last start had it from %s.",
			name, budget.File))
	}
}

func (r *loadRecorder) warn(sentence string) {
	r.notify(sentence)
	r.alert(sentence)
}

// absolute returns path as it is if it names no file, or if the working directory has gone.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil && path != "" && path != "-" {
		return full
	}
	return path
}
