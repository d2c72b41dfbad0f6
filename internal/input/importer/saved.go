package importer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// savedVersion is that of the format of a saved import.
const savedVersion = 1

// SavedImports are the imports that epx up repeats.
type SavedImports interface {
	// SaveImport stores data, which contains secrets, in place of an earlier import of that source.
	SaveImport(namespace, source string, data []byte) error
	DeleteImport(namespace, source string) (existed bool, err error)
}

// saved has all that repeating an import needs, because an omitted flag would remove its setting.
type saved struct {
	Version         int              `json:"version"`
	Namespace       string           `json:"namespace"`
	Source          string           `json:"source"`
	RefreshSeconds  float64          `json:"refreshSeconds"`
	File            string           `json:"file,omitempty"`
	URL             string           `json:"url,omitempty"`
	Authorization   string           `json:"authorization,omitempty"`
	CredentialsFile string           `json:"credentialsFile,omitempty"`
	Username        string           `json:"username,omitempty"`
	Password        string           `json:"password,omitempty"`
	Format          proxylist.Format `json:"format"`
	Columns         []string         `json:"columns,omitempty"`
	Scheme          string           `json:"scheme,omitempty"`
	SkipInvalid     bool             `json:"skipInvalid,omitempty"`
	Settings        settings         `json:"settings"`
}

func (o *options) encode(namespace string) ([]byte, error) {
	s := saved{
		Version: savedVersion, Namespace: namespace, Source: o.source,
		RefreshSeconds: o.refresh.Seconds(), URL: o.url, Authorization: o.authorization,
		Username: o.list.Username, Password: o.list.Password, Format: o.list.Format,
		Columns: o.list.Columns, Scheme: o.list.Scheme, Settings: o.settings,
		SkipInvalid: o.list.SkipInvalid,
	}

	for path, absolute := range map[*string]*string{&o.file: &s.File, &o.credentialsFile: &s.CredentialsFile} {
		if !isRegular(*path) {
			continue
		}
		var err error
		if *absolute, err = filepath.Abs(*path); err != nil {
			return nil, err
		}
	}
	return json.MarshalIndent(s, "", "  ") //nolint:gosec // the file is as private as the Secrets
}

// Restore returns the List of a saved import, which has last run at that time. Errors quote nothing
// from data.
func Restore(data []byte, kube client.Client, last time.Time) (*List, error) {
	var s saved
	switch err := json.Unmarshal(data, &s); {
	case err == nil && s.Version > savedVersion:
		return nil, fmt.Errorf("it has format version %d, which needs a newer epx", s.Version)
	case err != nil || s.Version != savedVersion || s.Source == "" || s.Namespace == "" ||
		s.RefreshSeconds < minRefresh.Seconds() || s.File+s.URL == "":
		return nil, errors.New("it is damaged; run epx import --refresh again")
	}

	o := &options{
		source: s.Source, file: s.File, url: s.URL, authorization: s.Authorization,
		credentialsFile: s.CredentialsFile, settings: s.Settings,
		list: proxylist.Options{
			Format:      s.Format,
			Columns:     s.Columns,
			Scheme:      s.Scheme,
			Username:    s.Username,
			Password:    s.Password,
			SkipInvalid: s.SkipInvalid,
		},
	}

	every := time.Duration(min(s.RefreshSeconds, maxRefresh.Seconds()) * float64(time.Second))
	return &List{
		o:           o,
		namespace:   s.Namespace,
		destination: &cluster{kube, s.Namespace, io.Discard},
		schedule:    schedule{every: every, last: last},
	}, nil
}

// MoveSaved returns a saved import with the paths that move returns. It returns nil if no path
// changes, or if it cannot read data.
func MoveSaved(data []byte, move func(path string) string) []byte {
	var s saved
	if json.Unmarshal(data, &s) != nil || s.Version != savedVersion ||
		move(s.File) == s.File && move(s.CredentialsFile) == s.CredentialsFile {
		return nil
	}

	s.File = move(s.File)
	s.CredentialsFile = move(s.CredentialsFile)
	moved, err := json.MarshalIndent(s, "", "  ") //nolint:gosec // the file is as private as the Secrets
	if err != nil {
		return nil
	}
	return moved
}

// saveOrForget makes epx up repeat the import that has just succeeded, or stop repeating an earlier
// one, which would undo it.
func (o *options) saveOrForget(imports SavedImports, namespace string, stderr io.Writer) error {
	if o.refresh == 0 {
		existed, err := imports.DeleteImport(namespace, o.source)
		if existed {
			fmt.Fprintf(stderr, "epx up no longer repeats the import of %s, because this one has no --refresh.\n",
				o.source)
		}
		return err
	}

	data, err := o.encode(namespace)
	if err == nil {
		err = imports.SaveImport(namespace, o.source, data)
	}
	if err != nil {
		return fmt.Errorf("the list was imported, but --refresh could not be saved: %w", err)
	}

	fmt.Fprintf(stderr,
		"epx up repeats this import every %s. An import without --refresh, or epx delete source, ends that.\n",
		o.refresh)
	return nil
}
