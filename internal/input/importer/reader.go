package importer

import (
	"context"
	"io"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// Reader reads a list once, and makes no objects of it.
type Reader struct{ o options }

// Register adds the flags that say how the list is parsed. The caller adds ProxyFlag.
func (r *Reader) Register(set *pflag.FlagSet) {
	r.o.hasProxyFlag = true
	r.o.registerParsing(set)
}

// Read returns the valid and the invalid entries of the list at location, which is like a value of
// ProxiesFlag. Its errors are like those of Import.Run.
func (r *Reader) Read(
	ctx context.Context, stdin io.Reader, stderr io.Writer, location string,
) ([]proxylist.Entry, proxylist.Problems, error) {
	o := &r.o
	if err := o.complete(true); err != nil {
		return nil, nil, err
	}

	var args []string
	if location != fromEnvironment {
		args = []string{location}
	}
	if err := o.locate(args); err != nil {
		return nil, nil, err
	}

	o.list.SkipInvalid = true
	o.list.AllowPartial = true
	o.list.Notify = func(text string) { notify(stderr, text) }
	c, err := o.read(ctx, stdin, stderr)
	return c.entries, c.skipped, err
}

// ReadProxy is Read for a list of one entry, which is like a value of ProxyFlag.
func (r *Reader) ReadProxy(stderr io.Writer, value string) ([]proxylist.Entry, error) {
	o := &r.o
	if err := o.complete(true); err != nil {
		return nil, err
	}

	proxy, err := ReadProxyArgument(ProxyFlag, value, stderr)
	if err != nil {
		return nil, err
	}

	proxy.Number = 1
	o.proxy = &proxy
	return o.singleEntry()
}
