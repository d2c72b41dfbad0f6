package standalone

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// Dir is the absolute path of a data directory.
type Dir string

// The entries of a data directory.
const (
	stateFile      = "epx.json"
	lockFile       = "epx.lock"
	runningFile    = "running.json"
	providersFile  = "providers.yaml"
	kubeconfigFile = "kubeconfig"
	leasesFile     = "leases.db"
	usageFile      = leasesFile + ".usage" // the operator derives this name
	etcdDir        = "etcd"
	socketDir      = "sockets"
	keysDir        = "keys"
	credentialsDir = "credentials"
	logsDir        = "logs"
	proxiesDir     = "proxies"
	importsDir     = "imports"
	problemsFile   = "problems.json"
	flagsFile      = "flags.json"
	lastListFile   = "last-list.json"
	manifestsDir   = "manifests"
	loadedFile     = "loaded.json"

	installationsFile = "installations.jsonl"
)

// The commands that own a data directory.
const (
	UpCommand    = "epx up"
	ServeCommand = "epx serve"
)

// stateVersion is the version of the data directory's format. That of epx serve has its own, so
// that an older epx up refuses it too.
const stateVersion, serveVersion = 1, 2

// DefaultDir returns epx below $XDG_DATA_HOME or ~/.local/share.
func DefaultDir() (Dir, error) {
	if base := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(base) {
		return Dir(filepath.Join(base, "epx")), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("%w; pass --data-dir", err)
	}
	return Dir(filepath.Join(home, ".local", "share", "epx")), nil
}

func (d Dir) path(names ...string) string {
	return filepath.Join(string(d), filepath.Join(names...))
}

// Kubeconfig returns the path of the administrator's kubeconfig.
func (d Dir) Kubeconfig() string { return d.path(kubeconfigFile) }

// Providers returns the path of the providers file.
func (d Dir) Providers() string { return d.path(providersFile) }

// DemoCertificate returns the path of the certificate of the demo's HTTPS site.
func (d Dir) DemoCertificate() string { return d.path(keysDir, "demo-site.crt") }

// SiteCA returns the path of the certificates with which epx serve verifies sites, besides the system's.
func (d Dir) SiteCA() string { return d.path(keysDir, "site-ca.crt") }

// Logs returns the directory with one log for each program.
func (d Dir) Logs() string { return d.path(logsDir) }

// Used reports whether d has been started and not destroyed since.
func (d Dir) Used() bool {
	s, err := d.load()
	if err != nil || s.DiscoveryToken != "" {
		return true
	}
	// The user may have deleted a damaged state file.
	_, err = os.Stat(d.path(lockFile))
	return err == nil && d.hasObjects()
}

// Command returns the one that d belongs to. That is UpCommand if d is new or cannot be read.
func (d Dir) Command() string {
	s, _ := d.load()
	return s.command()
}

// IsDemo reports whether d was first started with --demo.
func (d Dir) IsDemo() bool {
	s, _ := d.load()
	return s.Demo
}

// hasObjects reports whether etcd has ever run in d.
func (d Dir) hasObjects() bool {
	_, err := os.Stat(d.path(etcdDir))
	return err == nil
}

// state is what the first start decides and later starts keep.
type state struct {
	Version        int    `json:"version"`
	Demo           bool   `json:"demo,omitempty"`
	DiscoveryToken string `json:"discoveryToken,omitempty"`
	GatewayToken   string `json:"gatewayToken,omitempty"`
	// KubeToken is the one secret that crawlers never get. epx serve has no Kubernetes API, and
	// uses it only as a key.
	KubeToken string `json:"kubeToken,omitempty"`
	// The ports are kept so that URLs stay valid. Zero means that none has been chosen yet.
	GatewayPort int `json:"gatewayPort,omitempty"`
	APIPort     int `json:"apiPort,omitempty"`
	SitePort    int `json:"sitePort,omitempty"`
	ConsolePort int `json:"consolePort,omitempty"`
	// These are the ports for other machines.
	PublicGatewayPort int `json:"publicGatewayPort,omitempty"`
	PublicAPIPort     int `json:"publicAPIPort,omitempty"`
	// ProvidersDigest is that of the generated providers file. It tells whether the user has edited
	// the file.
	ProvidersDigest string `json:"providersDigest,omitempty"`
	// Path is where the absolute paths in the files of epx up expect the directory. Earlier
	// releases have not recorded it.
	Path Dir `json:"path,omitempty"`
}

func newState(command string, demo bool) state {
	s := state{
		Version:        stateVersion,
		Demo:           demo,
		DiscoveryToken: rand.Text(),
		GatewayToken:   rand.Text(),
		KubeToken:      rand.Text(),
	}
	if command == ServeCommand {
		s.Version = serveVersion
	}
	return s
}

func (s state) command() string {
	if s.Version == serveVersion {
		return ServeCommand
	}
	return UpCommand
}

// load returns the zero state if there is none.
func (d Dir) load() (s state, err error) {
	data, err := os.ReadFile(d.path(stateFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return s, nil
	case err != nil:
		return s, err
	case json.Unmarshal(data, &s) != nil || s.Version == 0: // The parser's message could quote a token.
		return s, fmt.Errorf("%s is damaged; restore it from a backup, or delete it to get new tokens and ports",
			d.path(stateFile))
	case s.Version != stateVersion && s.Version != serveVersion:
		return s, fmt.Errorf("%s has format version %d, and this epx reads only versions up to %d; use a newer epx",
			d, s.Version, serveVersion)
	}
	return s, nil
}

// create makes d with mode 0700. It refuses a directory that has another purpose, because it would
// change its mode and later delete entries from it.
func (d Dir) create() error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}

	entries, err := os.ReadDir(string(d))
	if err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}

	has := func(match func(name string) bool) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return match(e.Name()) })
	}
	if !has(func(name string) bool { return name == lockFile || name == stateFile }) &&
		has(func(name string) bool { return name != providersFile && name != "lost+found" }) {
		return fmt.Errorf("--data-dir: %s is not empty and is not a data directory of epx; choose a new or empty directory", d)
	}
	return os.Chmod(string(d), 0o700) //nolint:gosec // a directory needs its search bit
}

// wipe removes what epx has written. It keeps an edited providers file and every file that it does
// not know, and returns their names. The caller holds the lock.
func (d Dir) wipe() (kept []string, err error) {
	s, err := d.load()
	if err != nil {
		return nil, err
	}

	own := []string{
		etcdDir, leasesFile, usageFile, socketDir, keysDir, logsDir, proxiesDir, kubeconfigFile,
		runningFile, installationsFile, importsDir, problemsFile, flagsFile, lastListFile,
	}
	if data, err := os.ReadFile(d.Providers()); err == nil && digest(data) == s.ProvidersDigest {
		own = append(own, providersFile)
	}

	for _, name := range append(own, manifestsDir, loadedFile, receiverFile, stateFile) {
		if err := os.RemoveAll(d.path(name)); err != nil {
			return nil, err
		}
	}

	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if e.Name() != lockFile {
			kept = append(kept, e.Name())
		}
	}

	if err != nil || len(kept) > 0 {
		return kept, err // The lock file stays, and marks the directory as ours.
	}

	err = os.Remove(d.path(lockFile))
	_ = os.Remove(string(d)) // It can be a mount point.
	return nil, err
}

func writeJSON(path string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.WriteExclusive(path, append(data, '\n'))
}
