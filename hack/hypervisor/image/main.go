// Command image builds the guest disk image for hack/hypervisor and prints its path:
//
//	go run ./hack/hypervisor/image [-o FILE]
//
// The image is Debian with cloud-init, Squid and the QEMU guest agent, tuned to boot quickly on an
// emulated CPU (see package guest). Building it needs root on Linux, network access and the Debian
// packages that hack/hypervisor/install installs. The image is built once and kept in the user's
// cache directory. Its packages come from this machine's apt sources.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/hypervisor/image/guest"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

func main() {
	output := flag.String("o", "", "`file` to copy the disk to")
	mirror := flag.String("mirror", "", "`address` of a Debian repository to use instead of those of this machine's apt")
	flag.Parse()

	needs.CompletePath()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	file, err := ensure(ctx, *mirror)
	if err == nil && *output != "" {
		err = copyTo(*output, file)
		file = *output
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
		os.Exit(1)
	}
	fmt.Println(file)
}

func ensure(ctx context.Context, mirror string) (string, error) {
	file, err := guest.Path()
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(file); err == nil {
		return file, nil
	}

	lack := needs.Missing(guest.Needs, "hack/hypervisor/install")
	if os.Geteuid() != 0 {
		lack = "this takes root: the files in there have owners"
	}
	if lack != "" {
		fmt.Fprintln(os.Stderr, "guest:", lack)
		os.Exit(2)
	}

	return guest.Ensure(ctx, mirror, os.Stderr)
}

// copyTo copies source to a temporary file beside target, and then renames that to target.
func copyTo(target, source string) error {
	in, err := os.Open(source)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // the file is only read

	out, err := os.CreateTemp(filepath.Dir(target), filepath.Base(target)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(out.Name()) //nolint:errcheck // after a successful rename, the file is gone

	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return os.Rename(out.Name(), target)
}
