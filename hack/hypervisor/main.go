//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/hypervisor/host"
	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
)

func main() {
	if filepath.Base(os.Args[0]) == host.ControlProgram {
		os.Exit(askControl(os.Args[1:]))
	}

	given := host.Config{Hosts: 1}
	os.Exit(isolation.Program[host.Config]{
		Kind: "hypervisor", Unmet: unmet, Enter: enter, Up: host.Up,
		Flags: func(flags *flag.FlagSet) {
			flags.Func("image", "`file` of a guest's disk, named to the command with its checksum; hack/hypervisor/image makes one",
				isolation.File(func(path string) { given.Image = path }))
			flags.Func("hosts", "the `number` of hosts (default 1)", func(text string) (err error) {
				given.Hosts, err = parseHosts(text)
				return err
			})
		},
		Plan: func(_ context.Context, o isolation.Options) (_ host.Config, err error) {
			given.Dir, given.Logs, given.Command = o.Dir, o.Logs, o.Command
			if given.Image != "" {
				given.ImageSHA256, err = checksum(given.Image)
			}
			return given, err
		},
	}.Run())
}

func parseHosts(text string) (int, error) {
	const most = 4 // Addresses are limited, and guests need memory.
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, fmt.Errorf("want 1 to %d", most)
	}
	return n, nil
}

func checksum(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // the file is only read

	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

func enter(c host.Config) error {
	syscall.Umask(0o022) // QEMU's user must traverse the directories that this program creates
	err := isolation.Enter(c.Dir, isolation.View{
		// This hides the sockets of the machine's services, such as libvirtd and systemd.
		Empty:   []string{"/run"},
		Private: c.ReplacedFolders(),
	})
	if err != nil {
		return err
	}
	return isolation.Loopback()
}
