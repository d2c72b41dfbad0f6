package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/egress-proxies/egress-proxies-operator/hack/image/layer"
)

// squidUser is the user "proxy" of Debian and Ubuntu, as which the kubernetes provider runs Squid.
const squidUser = "13:13"

// squidPrograms returns the programs that the container needs. The shell writes the configuration,
// and basic_ncsa_auth checks credentials for Squid. Squid requires the last two to exist, whatever
// its configuration says.
func squidPrograms() []string {
	return []string{"/bin/sh", "/usr/sbin/squid", "/usr/lib/squid/basic_ncsa_auth", "/usr/lib/squid/log_file_daemon", "/usr/lib/squid/unlinkd"}
}

// Squid builds an image from the Debian or Ubuntu package of Squid that is installed on this host.
// The image has its programs, the libraries that ldd lists for them, and its data, and is for this
// host's architecture. Squid's other helpers are left out, because they would pull in LDAP,
// Kerberos and Samba.
func Squid(ctx context.Context) (v1.Image, error) {
	t := tree{}
	if err := t.addPrograms(ctx, "squid", squidPrograms()...); err != nil {
		return nil, err
	}

	// From /etc/squid, take only the style sheet of the error pages. The rest is this host's
	// configuration, and may hold secrets.
	for _, p := range []string{"/etc/squid/errorpage.css", "/usr/share/squid"} {
		if err := t.add(p); err != nil {
			return nil, err
		}
	}

	proxy := func(e layer.Entry) layer.Entry {
		e.UID, e.GID = 13, 13
		return e
	}
	l, err := layer.New(append(t.entries(),
		// The host's own files are not copied, because they would reveal its accounts.
		layer.File("/etc/passwd", 0o644, []byte("root:x:0:0:root:/:/bin/sh\nproxy:x:13:13:proxy:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n")),
		layer.File("/etc/group", 0o644, []byte("root:x:0:\nproxy:x:13:\nnogroup:x:65534:\n")),
		layer.File("/etc/nsswitch.conf", 0o644, []byte("passwd: files\ngroup: files\nhosts: files dns\n")),
		layer.Dir("/tmp", fs.ModeSticky|0o777),
		layer.Dir("/run", 0o755),
		proxy(layer.Dir("/var/log/squid", 0o750)),
		proxy(layer.Dir("/var/spool/squid", 0o750)),
	)...)
	if err != nil {
		return nil, err
	}

	return layer.Image(layer.Spec{
		Arch: runtime.GOARCH, User: squidUser, Entrypoint: []string{"/usr/sbin/squid", "-N"},
		Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
	}, l)
}

// addPrograms adds programs of this host with their libraries. debianPackage is for the error.
func (t tree) addPrograms(ctx context.Context, debianPackage string, programs ...string) error {
	for _, p := range programs {
		if err := t.add(p); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: the image is made from the package %s of Debian or Ubuntu on this host", err, debianPackage)
		} else if err != nil {
			return err
		}

		libraries, err := ldd(ctx, p)
		if err != nil {
			return err
		}
		for _, l := range libraries {
			if err := t.add(l); err != nil {
				return err
			}
		}
	}
	return nil
}

// ldd returns the shared libraries of a program, the loader included.
func ldd(ctx context.Context, program string) (libraries []string, err error) {
	cmd := exec.CommandContext(ctx, "ldd", program)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("ldd %s: %w: %s", program, err, strings.TrimSpace(string(out)))
	}

	for line := range strings.Lines(string(out)) {
		// A line is either "name => /path (address)" or "/loader (address)". A library that the
		// kernel provides has no path.
		if strings.Contains(line, "not found") {
			return nil, fmt.Errorf("ldd %s: %s", program, strings.TrimSpace(line))
		}
		for field := range strings.FieldsSeq(line) {
			if strings.HasPrefix(field, "/") {
				libraries = append(libraries, field)
			}
		}
	}
	return libraries, nil
}
