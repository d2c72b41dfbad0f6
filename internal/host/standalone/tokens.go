package standalone

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

// tokens is among the keys because the operator reads it again whenever a file beside it changes.
func (d Dir) tokens() string { return d.path(keysDir, "tokens.yaml") }

func isTokenFileFlag(arg string) bool {
	name, _, _ := strings.Cut(arg, "=")
	return name == "--token-file" || name == "-token-file"
}

// Tokens returns the principals besides the administrator, with their tokens.
func (d Dir) Tokens() ([]tokenlist.Entry, error) {
	data, err := filewatch.Read(d.tokens(), tokenlist.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	entries, err := tokenlist.Parse(data, [sha256.Size]byte{})
	if err != nil {
		return nil, fmt.Errorf("%s is damaged; correct it, or delete it to revoke its tokens: %w", d.tokens(), err)
	}
	return entries, nil
}

// Principals returns the names of those that have a token, including the administrator. It is nil
// if the file cannot be read.
func (d Dir) Principals() []string {
	entries, err := d.Tokens()
	if err != nil {
		return nil
	}

	names := []string{tokenlist.DefaultPrincipal}
	for _, entry := range entries {
		names = append(names, entry.Name)
	}
	return names
}

// ChangeTokens replaces the principals atomically with what change makes of them, unless that
// fails. It blocks while another process does so. d must have been started before.
func (d Dir) ChangeTokens(ctx context.Context, change func([]tokenlist.Entry) ([]tokenlist.Entry, error)) error {
	unlock, err := lockDirectory(ctx, d.path(keysDir), io.Discard, "")
	if err != nil {
		return err
	}
	defer unlock()

	entries, err := d.Tokens()
	if err != nil {
		return err
	}
	if entries, err = change(entries); err != nil {
		return err
	}

	data, err := tokenlist.Format(entries)
	if err != nil {
		return err
	}
	return atomicfile.WriteExclusive(d.tokens(), data)
}

// ensureTokens gives the operator a valid file to watch.
func (d Dir) ensureTokens(ctx context.Context) error {
	if entries, err := d.Tokens(); err != nil || len(entries) > 0 {
		return err
	}
	return d.ChangeTokens(ctx, func(entries []tokenlist.Entry) ([]tokenlist.Entry, error) { return entries, nil })
}
