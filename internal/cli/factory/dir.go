package factory

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// Dir returns the data directory, which need not exist. It returns ErrClientOnly if that could only
// be for an epx up which does not run on this system.
func (in *Installation) Dir() (standalone.Dir, error) {
	dir, err := in.ServeDir()
	if in.program.ClientOnly && (err != nil || dir.Command() != standalone.ServeCommand) {
		return "", ErrClientOnly
	}
	return dir, err
}

// ServeDir is Dir for epx serve, which can also begin a data directory on macOS.
func (in *Installation) ServeDir() (standalone.Dir, error) {
	if in.flags.dataDir == "" {
		return standalone.DefaultDir()
	}
	path, err := filepath.Abs(in.flags.dataDir)
	return standalone.Dir(path), err
}

// Local returns the running epx up or epx serve that commands are meant for, or nil if they are
// meant for a cluster or a run. Its files are the administrator's, so a principal gets an error.
func (in *Installation) Local() (standalone.Dir, *standalone.Running, error) {
	if err := in.checkAdministrator(); err != nil {
		return "", nil, err
	}
	return in.local()
}

// local is Local for any token.
func (in *Installation) local() (standalone.Dir, *standalone.Running, error) {
	if in.run != nil {
		return "", nil, nil
	}
	if in.pinned != "" {
		up, err := in.pinned.Running()
		return in.pinned, up, err
	}

	dir, err := in.Dir()
	if err != nil || in.flags.namesCluster() || in.program.Plugin && in.flags.dataDir == "" {
		return "", nil, nil //nolint:nilerr // without a home directory or Linux, there is no epx up to find
	}

	up, err := dir.Running()
	switch {
	case err == nil && (in.flags.apiURL == "" || in.flags.apiURL == up.API || in.flags.dataDir != ""):
		return dir, up, nil
	case in.flags.dataDir != "":
		return "", nil, err
	case in.flags.apiURL != "" || err == nil || errors.Is(err, fs.ErrPermission):
		return "", nil, nil
	case errors.Is(err, standalone.ErrNotRunning) && !dir.Used():
		return "", nil, nil
	}

	// A command that was meant for a stopped epx up must not change a cluster instead.
	return "", nil, exit.Unreachablef("%w; start it with %s, or choose a cluster with --context", err, dir.Command())
}

// HostDir is Dir for a command that changes the directory's files. It returns inCluster if the
// command line means a cluster.
func (in *Installation) HostDir(inCluster error) (standalone.Dir, error) {
	if in.flags.namesCluster() || in.flags.dataDir == "" && in.program.Plugin {
		return "", inCluster
	}
	if err := in.checkAdministrator(); err != nil {
		return "", err
	}

	dir, err := in.Dir()
	if err != nil {
		return "", err
	}

	up, _ := dir.Running()
	// EGRESS_API outlives the epx up whose epx env has set it.
	neverUsed := up == nil && !dir.Used()
	servesElsewhere := up != nil && !in.namesAPIOf(up)
	otherAPI := in.flags.apiURL != "" && (neverUsed || servesElsewhere)
	if in.flags.dataDir == "" && otherAPI {
		return "", inCluster
	}
	return dir, nil
}

// LogsDir returns the data directory that the command is meant for, even if its epx up is not
// running, or "" for a cluster.
func (in *Installation) LogsDir() (standalone.Dir, error) {
	dir, up, err := in.Local()
	switch {
	case errors.Is(err, standalone.ErrNotRunning), errors.Is(err, standalone.ErrStarting):
		return in.Dir()
	case err != nil || up != nil:
		return dir, err
	}

	// The variables of epx env outlive its epx up.
	if dir, err := in.Dir(); err == nil && !in.flags.namesCluster() && os.Getenv("KUBECONFIG") == dir.Kubeconfig() {
		return dir, nil
	}
	return "", nil
}

// SavedImports returns the imports that epx up repeats. For another installation, it returns nil
// and why --refresh does not work.
func (in *Installation) SavedImports() (importer.SavedImports, error) {
	switch dir, up, err := in.Local(); {
	case err != nil:
		return nil, err
	case up == nil:
		return nil,
			exit.Usagef("--refresh needs epx up on this host; for a cluster, run epx import --prune from a CronJob")
	case up.Serves():
		return nil, exit.Usagef("epx serve has one list; give --refresh to epx serve instead")
	default:
		return dir, nil
	}
}

// Host returns the epx up or epx serve whose API commands use, or nil if they use another or it is
// not running.
func (in *Installation) Host() (standalone.Dir, *standalone.Running) {
	if dir, up, err := in.Local(); err == nil && in.usesAPIOf(up) {
		return dir, up
	}
	return "", nil
}

// CheckSameAPI returns an error if the API that commands read is not that of up. A change in the
// data directory would then go to one gateway, and the next list would come from another.
func (in *Installation) CheckSameAPI(dir standalone.Dir, up *standalone.Running) error {
	if in.usesAPIOf(up) || in.namesAPIOf(up) {
		return nil
	}
	return exit.Usagef("--data-dir or EPX_DATA_DIR names the %s in %s, but --api or EGRESS_API is not its API, %s; leave one of them out",
		dir.Command(), dir, up.API)
}

// LocalPrincipals is Dir.Principals for the epx up or epx serve that commands are meant for. It is
// nil for any other installation.
func (in *Installation) LocalPrincipals() []string {
	if dir, up := in.Host(); up != nil && up.ReadsTokens {
		return dir.Principals()
	}
	return nil
}

// LocalConsole returns a link to the console of epx up or epx serve, which is the administrator's. It
// returns "" if commands use another API or another principal's token.
func (in *Installation) LocalConsole() string {
	if _, up := in.Host(); up != nil {
		return up.ConsoleLink()
	}
	return ""
}

// SiteCAFiles returns the files in which the epx up or epx serve that commands are meant for may have
// certificates of sites. Those are no secret from a principal.
func (in *Installation) SiteCAFiles() []string {
	if dir, up, _ := in.local(); up != nil {
		return []string{dir.DemoCertificate(), dir.SiteCA()}
	}
	return nil
}

// usesAPIOf reports whether up is running, and --api names no other API.
func (in *Installation) usesAPIOf(up *standalone.Running) bool {
	return up != nil && (in.flags.apiURL == "" || in.flags.apiURL == up.API)
}

// namesAPIOf reports whether --api is the local or the public address of up.
func (in *Installation) namesAPIOf(up *standalone.Running) bool {
	return in.flags.apiURL == up.API || up.Public != nil && in.flags.apiURL == up.Public.API
}
