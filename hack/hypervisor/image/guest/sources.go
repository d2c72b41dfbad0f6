package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// keyring is the keyring of Debian's archive. It is needed on machines whose apt does not already
// trust it.
const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// Sources returns the lines of a sources.list for the guests' packages. It uses mirror if that is
// set, and otherwise the repositories of this machine's apt.
func Sources(ctx context.Context, mirror string) (string, error) {
	option := ""
	if _, err := os.Stat(keyring); err == nil {
		option = "[signed-by=" + keyring + "] "
	}
	if mirror != "" {
		return fmt.Sprintf("deb %s%s %s main\n", option, mirror, suite), nil
	}

	out, err := exec.CommandContext(ctx, "apt-get", "indextargets", "--format", "$(ORIGIN) $(REPO_URI) $(RELEASE) $(COMPONENT)", "Created-By: Packages").Output()
	if err != nil {
		return "", fmt.Errorf("asking apt for its repositories: %w", err)
	}
	return sourcesOf(string(out), option)
}

// sourcesOf selects the repositories that have the guests' packages. Each line of targets has an
// origin, an address, a release and a component.
func sourcesOf(targets, option string) (string, error) {
	var lines strings.Builder
	seen := map[string]bool{}
	complete := false
	for line := range strings.Lines(targets) {
		f := strings.Fields(line)
		if len(f) != 4 || f[0] != "Debian" || f[3] != "main" {
			continue
		}

		release := f[2]
		if release != suite && !strings.HasPrefix(release, suite+"-") {
			continue
		}
		if source := fmt.Sprintf("deb %s%s %s main\n", option, f[1], release); !seen[source] {
			seen[source] = true
			lines.WriteString(source)
		}
		complete = complete || release == suite
	}

	if !complete {
		return "", fmt.Errorf("this machine's apt has no repository of Debian %s (with an up-to-date index): name one with -mirror", suite)
	}
	return lines.String(), nil
}

// aptOptions returns this machine's apt settings for reaching and checking repositories, as options
// for mmdebstrap.
func aptOptions(ctx context.Context) ([]string, error) {
	out, err := exec.CommandContext(ctx, "apt-config", "dump").Output()
	if err != nil {
		return nil, fmt.Errorf("asking apt for its configuration: %w", err)
	}
	return aptOptionsOf(string(out)), nil
}

func aptOptionsOf(dump string) []string {
	var options []string
	for line := range strings.Lines(dump) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value == `"";` {
			continue // this line only introduces a group of settings
		}
		for _, prefix := range []string{"Acquire::Check-", "Acquire::Retries", "Acquire::http", "Acquire::https"} {
			if strings.HasPrefix(name, prefix) {
				options = append(options, "--aptopt="+name+" "+strings.TrimSuffix(value, ";"))
				break
			}
		}
	}
	return options
}
