package diagnosis

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Kind says how the user changes a Site or a Budget.
type Kind uint8

// The kinds of installation.
const (
	// Kubernetes is a cluster or epx up, which commands change.
	Kubernetes Kind = iota
	// Serve is epx serve on this host. Commands change it too, except for the objects of its files.
	Serve
	// Run is epx run with its own gateway, which has only files.
	Run
	// Remote is any installation of which the user has only the API. Its administrator has to run
	// the commands.
	Remote
)

// Installation is what advice needs to know of one. The zero value is a cluster.
type Installation struct {
	Kind Kind
	// Program is how the user runs epx for this installation. The default is epx.
	Program string
	// FileOf returns the file of -f that has an object, or "". It is nil unless Kind is Serve.
	FileOf func(kind, namespace, name string) string
}

// File returns the file in which an object has to be edited, or "" if none is known.
func (in Installation) File(kind, namespace, name string) string {
	if in.FileOf == nil {
		return ""
	}
	return in.FileOf(kind, namespace, name)
}

func (in Installation) command(arguments string) string {
	if in.Kind == Remote { // The administrator has another command line.
		return "epx " + arguments
	}
	return cmp.Or(in.Program, "epx") + " " + arguments
}

// Remedy says what to do about a Warning, a SharedLimit or a Slowdown. Text ends with a colon if
// there is a Command, which is quoted for the shell.
type Remedy struct{ Text, Command string }

// Edit completes the sentence that change begins with the way to edit a Site or a Budget.
func (in Installation) Edit(change, kind, namespace, name string) Remedy {
	command := in.command("edit " + strings.ToLower(kind) + " " + name + " --namespace " + namespace)
	switch file := in.File(kind, namespace, name); {
	case file != "":
		return Remedy{Text: change + " in the " + kind + " " + name + " in " + file + "."}
	case in.Kind == Run:
		return Remedy{Text: change + " in the file with the " + kind + " " + name + "."}
	case in.Kind == Remote:
		return Remedy{change + ". The gateway's administrator can do that with:", command}
	}
	return Remedy{change + " with:", command}
}

// createSite completes the sentence that condition begins with the command that creates a Site.
func (in Installation) createSite(condition, namespace, name, flags string) Remedy {
	command := in.command("create site " + name + " " + flags)
	switch in.Kind {
	case Run:
		file := "site-" + name + ".yaml"
		return Remedy{
			condition + "run this, and add -f " + file + " to the existing flags of epx run:",
			command + " --dry-run > " + file,
		}
	case Remote:
		return Remedy{condition + "have the gateway's administrator run:", command + " --namespace " + namespace}
	default:
		return Remedy{condition + "run:", command + " --namespace " + namespace}
	}
}

// SiteOfRateFlags names the Site for * that epx run makes of --rate and --rate-per-exit. No object of
// a file can have this name.
const SiteOfRateFlags = "--rate"

var notInName = regexp.MustCompile(`[^a-z0-9.-]`)

// changeSite completes the sentence that condition begins. It makes change in the Site of f, or
// else creates a Site with flags.
func changeSite(f client.SiteFinding, in Installation, condition, change, flags string) Remedy {
	if f.Site != "" {
		return editSite(f, in, condition+change)
	}

	name := strings.Trim(notInName.ReplaceAllString(f.Target, "-"), "-")
	if name != f.Target || !strings.Contains(name, ".") {
		flags = "--host " + f.Target + " " + flags
	}

	// The new Site replaces the one for * at this host, which must not lose that Site's rate and
	// robots.txt.
	switch {
	case f.AnyHostSite == "":
	case f.AnyHostSite == SiteOfRateFlags: // The flags apply to the new Site too.
	case in.Kind == Run: // The run has ended by then, so no command can read its Sites.
		condition = "A new Site replaces the Site " + f.AnyHostSite +
			" for * at this host, so copy that one's settings. " + condition
	default:
		flags = "--from " + f.AnyHostSite + " " + flags
	}
	return in.createSite(condition, f.Namespace, name, flags)
}

// editSite completes the sentence that change begins, for the Site whose rules apply to the target of f.
func editSite(f client.SiteFinding, in Installation, change string) Remedy {
	name := cmp.Or(f.Site, f.AnyHostSite)
	// Without a name, the Site has just been deleted.
	if name == "" || name == SiteOfRateFlags {
		return Remedy{Text: change + " in the Site that applies to " + f.Target + "."}
	}
	return in.Edit(change, v1alpha1.KindSite, f.Namespace, name)
}
