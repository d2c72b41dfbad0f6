package standalone

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

// maxProvidersBytes is the largest providers file that the operator reads.
const maxProvidersBytes = 1 << 20

// LockProviders creates d if necessary, and blocks until no other process changes the providers
// file or writes the first one.
func (d Dir) LockProviders(ctx context.Context, notes io.Writer) (unlock func(), err error) {
	if err := d.create(); err != nil {
		return nil, err
	}
	return lockDirectory(ctx, string(d), notes, "Waiting for another epx that is changing the providers file.\n")
}

// lockDirectory guards a file in the directory. That has no lock of its own, because it is replaced.
func lockDirectory(ctx context.Context, path string, notes io.Writer, notice string) (unlock func(), err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	err = wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(context.Context) (bool, error) {
		err := tryFlock(f)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return true, err
		}
		fmt.Fprint(notes, notice)
		notice = ""
		return false, nil
	})
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// ReadProviders returns the providers file, or the one that the first start would write.
func (d Dir) ReadProviders(ctx context.Context) ([]byte, error) {
	if _, err := os.Lstat(d.Providers()); !errors.Is(err, fs.ErrNotExist) {
		data, err := filewatch.Read(d.Providers(), maxProvidersBytes)
		if err != nil {
			return nil, fmt.Errorf("reading the providers file: %w", err)
		}
		return data, nil
	}

	s, err := d.load()
	text, _ := firstProviders(ctx, d, s.Demo)
	return text, err
}

// ReplaceProviders replaces the providers file atomically, unless it differs from before. It keeps
// the file's mode and follows a symbolic link. The caller holds the lock.
func (d Dir) ReplaceProviders(before, after []byte) error {
	path, err := filepath.EvalSymlinks(d.Providers())
	if errors.Is(err, fs.ErrNotExist) {
		return atomicfile.WriteExclusive(d.Providers(), after)
	} else if err != nil || bytes.Equal(before, after) {
		return err
	}
	// A rename would ignore that the file is read-only.
	current, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer current.Close() //nolint:errcheck // not written
	info, err := current.Stat()
	if err != nil {
		return err
	}

	draft, err := atomicfile.NewDraft(path, after, info.Mode().Perm())
	if err != nil {
		return err
	}
	now, err := filewatch.Read(path, maxProvidersBytes)
	if err == nil && !bytes.Equal(now, before) {
		err = fmt.Errorf("another program has just changed %s; repeat the command", d.Providers())
	}
	if err != nil {
		return errors.Join(err, draft.Discard())
	}
	if err := draft.Commit(); err != nil {
		return err
	}

	// The operator watches d, and would notice a change behind a link only at its next poll.
	_ = os.Chtimes(string(d), time.Time{}, time.Now())
	return nil
}

// generatedName tells the files of NewCredentialsPath from those that a user has put beside them.
var generatedName = regexp.MustCompile(`-[a-z2-7]{8}\.secret$`)

// NewCredentialsPath returns an unused path for the credentials of a provider.
func (d Dir) NewCredentialsPath(provider string) string {
	return d.path(credentialsDir, provider+"-"+strings.ToLower(rand.Text()[:8])+".secret")
}

// WriteCredentials writes a file at a path from NewCredentialsPath, with mode 0600.
func (d Dir) WriteCredentials(path string, data []byte) error {
	// The lock file marks the directory as ours before the first start.
	mark, err := os.OpenFile(d.path(lockFile), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(mark.Close(), os.MkdirAll(d.path(credentialsDir), 0o700)); err != nil {
		return err
	}
	return atomicfile.WriteExclusive(path, data)
}

// RemoveUnusedCredentials removes a file that WriteCredentials wrote, unless the providers file may
// still name it.
func (d Dir) RemoveUnusedCredentials(path string) {
	data, err := filewatch.Read(d.Providers(), maxProvidersBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || !generatedName.MatchString(path) ||
		filepath.Dir(path) != d.path(credentialsDir) {
		return
	}

	if !bytes.Contains(textfile.Decode(data), []byte(filepath.Base(path))) {
		_ = os.Remove(path) // A file that stays does no harm.
	}
}

// SetUpProvider has the operator's program run one step, which may call the cloud. The request goes
// through a pipe.
func (d Dir) SetUpProvider(ctx context.Context, req providersetup.Request) (resp providersetup.Response, err error) {
	paths, _, err := findOwnPrograms()
	if err != nil {
		return resp, err
	}

	input, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}

	cmd := exec.CommandContext(ctx, paths["operator"], providersetup.Command) //nolint:gosec // our own program
	cmd.Stdin, cmd.WaitDelay = bytes.NewReader(input), time.Second
	output, err := cmd.Output()
	if err != nil {
		return resp, fmt.Errorf("running %s, which must be of the same release as epx: %w", paths["operator"], err)
	}
	err = json.Unmarshal(output, &resp)
	return resp, err
}
