// Package output prints the results of epx as text, tables, JSON or YAML, and keeps outside text
// from controlling the terminal.
package output

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// Format is a value of --output.
type Format string

// The formats. Only some commands print CSV, and they do so themselves.
const (
	Text Format = ""
	JSON Format = "json"
	YAML Format = "yaml"
	CSV  Format = "csv"
)

// Streams are the standard streams of a command.
type Streams struct {
	In io.Reader
	// Out gets the results, in Format.
	Out    io.Writer
	Format Format
	// Notes gets progress and warnings.
	Notes io.Writer
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Print writes value as JSON or YAML. For any other format it calls text.
func (s Streams) Print(value any, text func()) error {
	if s.Format != JSON && s.Format != YAML {
		text()
		return nil
	}

	data, err := jsonv2.Marshal(value, json.DefaultOptionsV1(), pricing.StateTiers,
		jsontext.EscapeForHTML(false), jsontext.WithIndent("  "))
	data = append(data, '\n')
	if err == nil && s.Format == YAML {
		data, err = yaml.JSONToYAML(data)
	}
	if err == nil {
		_, err = s.Out.Write(data)
	}
	return err
}

// PrintManifest prints one object for epx apply and kubectl apply. The default format is YAML.
func (s Streams) PrintManifest(object any) error {
	s.Format = cmp.Or(s.Format, YAML)
	return s.Print(object, nil)
}

// PrintManifests prints several objects as YAML documents, or as a List in JSON.
func (s Streams) PrintManifests(objects ...any) error {
	if s.Format == JSON {
		return s.PrintManifest(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
	}

	for _, object := range objects {
		fmt.Fprintln(s.Out, "---")
		if err := s.PrintManifest(object); err != nil {
			return err
		}
	}
	return nil
}

// Warn prints each warning as a sentence.
func Warn(w io.Writer, warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintf(w, "Warning: %s.\n", Printable(warning, ""))
	}
}
