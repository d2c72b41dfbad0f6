// Package installations reads and writes the file in which the operator that epx up starts records
// each identity that it has run under. The flags of epx up apply to only one run, so without this
// file epx down --destroy could not find the instances of earlier runs.
package installations

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// These constants are the interface between epx and the operator, which are released together.
const (
	// Variable is the environment variable with the path of the file that records the
	// installations. Without it, the operator records nothing.
	Variable = "EPX_UP_INSTALLATIONS"
	// DestroyCommand is the first argument that makes the operator delete the instances of every
	// recorded installation and exit. The second argument is the time limit. No operator of these
	// installations may be running.
	DestroyCommand = "destroy-installations"
)

// Installation is what an operator needs to find the instances that it has created.
type Installation struct {
	ID      string `json:"installation"`
	Cluster string `json:"cluster"`
	// Providers is the path of the providers file. A relative path is resolved against the data
	// directory.
	Providers string `json:"providers"`
}

// Read returns the recorded installations. A file that does not exist has none.
func Read(path string) (all []Installation, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	number := 0
	for line := range bytes.Lines(data) {
		number++
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}

		var i Installation
		if json.Unmarshal(line, &i) != nil || i.ID == "" || i.Cluster == "" || i.Providers == "" {
			return nil, fmt.Errorf("line %d of %s is damaged; correct or remove it", number, path)
		}
		all = append(all, i)
	}
	return all, nil
}

// Record adds an installation to the file, atomically and durably, unless the file already lists
// it.
func Record(path string, i Installation) error {
	all, err := Read(path)
	if err != nil || slices.Contains(all, i) {
		return err
	}
	return write(path, append(all, i))
}

// Move rewrites the installations file at path. It replaces the path of each installation's
// providers file with what move returns for it.
func Move(path string, move func(providers string) string) error {
	all, err := Read(path)
	if err != nil || len(all) == 0 {
		return err
	}
	for i := range all {
		all[i].Providers = move(all[i].Providers)
	}
	return write(path, all)
}

func write(path string, all []Installation) error {
	var lines bytes.Buffer
	for _, each := range all {
		if err := json.NewEncoder(&lines).Encode(each); err != nil {
			return err
		}
	}
	return atomicfile.WriteExclusive(path, lines.Bytes())
}
