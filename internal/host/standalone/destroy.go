package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
)

// Destroy deletes the instances that any run of a stopped data directory has left at its providers,
// and then the data. It keeps the user's files, including an edited providers file, and returns
// their names. Unless the providers confirm within timeout that no instance is left, it keeps all
// data and says what may be left. Errors: ErrRunning.
func (d Dir) Destroy(ctx context.Context, timeout time.Duration) (kept []string, err error) {
	unlock, err := d.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()

	if d.Command() == ServeCommand { // it creates no instances
		return d.wipe()
	}
	if err := d.deleteLeftovers(ctx, timeout); err != nil {
		return nil, err
	}
	return d.wipe()
}

func (d Dir) deleteLeftovers(ctx context.Context, timeout time.Duration) error {
	paths, _, err := findOwnPrograms()
	if err != nil {
		return err
	}

	// An epx up of an earlier version may have been running.
	if err := d.recordLoggedInstallations(); err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, paths["operator"], installations.DestroyCommand, timeout.String()) //nolint:gosec // our own program
	cmd.Dir, cmd.Env = string(d), d.operatorEnvironment()
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}

	reason := strings.TrimSpace(string(out))
	if reason == "" {
		reason = "looking for remaining instances: " + err.Error()
	}
	return fmt.Errorf("%s\nInstances may be left, so the data directory was kept. Fix the cause and repeat this command. "+
		"If you know that nothing is left, remove the provider from the providers file, or the installation's line from %s", reason,
		d.path(installationsFile))
}

// operatorEnvironment passes the environment on, because providers find their credentials there.
// The operator runs in d, and its KUBECONFIG is relative, because that variable would split a path
// at a colon.
func (d Dir) operatorEnvironment() []string {
	return append(os.Environ(), "KUBECONFIG="+kubeconfigFile, installations.Variable+"="+d.path(installationsFile))
}

// loggedInstallation matches the operator's starting line in both log formats.
var loggedInstallation = regexp.MustCompile(`"installation": ?"([a-z0-9-]+)", ?"cluster": ?"([a-z0-9-]+)"`)

// recordLoggedInstallations upgrades a data directory from before the installations file. Only its
// log has the earlier identities.
func (d Dir) recordLoggedInstallations() error {
	if _, err := os.Stat(d.path(installationsFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, name := range []string{"operator.log.1", "operator.log"} {
		log, err := os.ReadFile(d.path(logsDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}

		for _, match := range loggedInstallation.FindAllSubmatch(log, -1) {
			i := installations.Installation{ID: string(match[1]), Cluster: string(match[2]), Providers: providersFile}
			if err := installations.Record(d.path(installationsFile), i); err != nil {
				return err
			}
		}
	}
	return nil
}
