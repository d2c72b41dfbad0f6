package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// mayBeSecret matches an argument that could be a mistyped URL or a proxy, and so must not be
// repeated in an error.
var mayBeSecret = regexp.MustCompile(`[:?@=]|^[^./][^/]*\.[^/]+/`)

// locate notes where the list is that args or the environment name.
func (o *options) locate(args []string) error {
	switch {
	case o.proxy != nil:
		return nil
	case len(args) == 0:
		o.url = strings.TrimSpace(os.Getenv(EnvURL))
	case strings.Contains(args[0], "://"):
		o.url = strings.TrimSpace(args[0])
	default:
		o.file = args[0]
	}

	if len(args) == 0 && o.url == "" {
		return invalidf("give a file, a URL or - for standard input, or set %s", EnvURL)
	}
	o.authorization = strings.TrimSpace(os.Getenv(EnvAuthorization))
	return nil
}

// proxyAdvice is for a list that cannot be read, and whose location has the form of a proxy.
func (o *options) proxyAdvice() string {
	const mistake = "if this is a proxy and not a list of proxies, "
	if o.hasProxyFlag {
		return mistake + "pass it to --" + ProxyFlag
	}
	return mistake + "write it into a file and give that file"
}

// isRepeatable reports whether the list can be read again, unlike a pipe.
func (o *options) isRepeatable() bool {
	if o.proxy != nil || o.url != "" {
		return true
	}
	return o.file != "-" && isRegular(o.file)
}

// content is the result of reading a list once.
type content struct {
	entries []proxylist.Entry
	skipped proxylist.Problems
	// pages are the bodies of a download.
	pages [][]byte
	// outage is nil unless the content is the last good list, in place of a failed download.
	outage *outage
}

// read reads the list from where it is.
func (o *options) read(ctx context.Context, stdin io.Reader, stderr io.Writer) (c content, err error) {
	parser := proxylist.NewParser(o.list)
	switch {
	case o.proxy != nil:
		c.entries, err = o.singleEntry()
	case o.url != "":
		c.entries, err = o.download(ctx, parser, stderr, func(page []byte) { c.pages = append(c.pages, page) })
	default:
		c.entries, err = o.readLocal(ctx, parser, stdin)
	}

	c.skipped = parser.Skipped()
	return c, err
}

// readLocal reads a file or standard input.
func (o *options) readLocal(ctx context.Context, parser *proxylist.Parser, stdin io.Reader) ([]proxylist.Entry, error) {
	name := o.file
	load := func() ([]byte, error) { return readFile(name) }
	label := name
	if name == "-" {
		label, load = "standard input", func() ([]byte, error) { return readBounded(stdin, -1) }
	} else if mayBeSecret.MatchString(name) {
		label = "the file"
	}

	data, err := interruptible(ctx, load)
	if errors.Is(err, fs.ErrNotExist) && label != name {
		if _, notProxy := proxylist.ParseProxy(name); notProxy == nil {
			return nil, errors.New("the file does not exist; " + o.proxyAdvice())
		}
		return nil, errors.New("the file does not exist; give a file with one proxy on each line, or the list's URL, which must start with https:// or http://")
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", label, withoutPath(err))
	}

	entries, err := parser.OnlyPage(data)
	if err != nil {
		return nil, invalidf("%s: %w", label, err)
	}
	return entries, nil
}

// interruptible returns when ctx ends even if load is blocked on a terminal or a pipe.
func interruptible(ctx context.Context, load func() ([]byte, error)) ([]byte, error) {
	var data []byte
	done := make(chan error, 1)
	go func() {
		var err error
		data, err = load()
		done <- err
	}()

	select {
	case err := <-done:
		return data, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()

	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return readBounded(f, info.Size())
}

// readBounded reads at most proxylist.MaxBytes. size is the announced length, or negative.
func readBounded(r io.Reader, size int64) ([]byte, error) {
	if size > proxylist.MaxBytes {
		return nil, invalidError{proxylist.ErrTooLarge}
	}
	data, err := io.ReadAll(io.LimitReader(r, proxylist.MaxBytes+1))
	if len(data) > proxylist.MaxBytes {
		return nil, invalidError{proxylist.ErrTooLarge}
	}
	return data, err
}

func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}
