package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// EditOptions are the inputs of epx edit.
type EditOptions struct {
	*factory.Factory
	// kind is as the command line has it, and apiKind as a manifest does.
	kind, apiKind, name string
	// stored is an empty object of that kind, into which the object is read.
	stored kube.Object
}

// NewEdit returns the command epx edit, with a subcommand for each kind.
func NewEdit(f *factory.Factory) *cobra.Command {
	command := func(kind, apiKind string, into kube.Object, list kube.ObjectList) *cobra.Command {
		return &cobra.Command{
			Use:   kind + " NAME",
			Short: "Change a " + kind + " in your editor",
			Long: `Change the object in the editor that VISUAL or EDITOR names, and print each changed
setting. If the result is rejected, your file is kept.`,
			Args:              cmdline.OneName,
			ValidArgsFunction: f.CompleteNames(list),
			RunE: func(cmd *cobra.Command, args []string) error {
				return runEdit(cmd.Context(), &EditOptions{
					Factory: f,
					kind:    kind,
					apiKind: apiKind,
					name:    args[0],
					stored:  into,
				})
			},
		}
	}

	return cmdline.Parent("edit", "Change a pool, proxy, vendor, site or budget in your editor",
		command("pool", v1alpha1.KindProxyPool, &v1alpha1.ProxyPool{}, &v1alpha1.ProxyPoolList{}),
		command("proxy", "Proxy", &v1alpha1.Proxy{}, &v1alpha1.ProxyList{}),
		command("vendor", "Proxy", &v1alpha1.Proxy{}, &v1alpha1.ProxyList{}),
		command("site", v1alpha1.KindSite, &v1alpha1.Site{}, &v1alpha1.SiteList{}),
		command("budget", v1alpha1.KindBudget, &v1alpha1.Budget{}, &v1alpha1.BudgetList{}),
	)
}

func runEdit(ctx context.Context, o *EditOptions) error {
	store, err := served.Open(o.Installation)
	if err != nil {
		return err
	}
	if store != nil && served.Stores(o.apiKind) {
		return editOnServe(ctx, o, store)
	}

	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}
	if err := objects.Get(ctx, c, namespace, o.name, o.stored); err != nil {
		return err
	}

	return o.edit(o.stored, func(shown, edited manifest.Object) error {
		w, err := manifest.CheckEdit(ctx, c, shown, edited)
		if err != nil {
			return err
		}
		if err := change.CheckPrices(ctx, c, w.Edit); err != nil {
			return err
		}

		change.Report(ctx, c, o.Notes, w.Edit)
		warnAbout(ctx, o.Factory, c, []change.Edit{w.Edit})
		return w.Do(ctx, c)
	})
}

// edit shows an object in the editor, and calls save if the user has changed it.
func (o *EditOptions) edit(stored kube.Object, save func(shown, edited manifest.Object) error) error {
	text, err := manifest.Format(o.apiKind, stored)
	if err != nil {
		return err
	}

	shown, err := manifest.Parse(text)
	if err != nil {
		return err
	}

	path, err := writeTemporary(text)
	if err != nil {
		return err
	}

	shown[0].Path = path // The edited object has it too.
	edited, err := editFile(o.Factory, shown[0], path)
	changed := err == nil && !reflect.DeepEqual(edited, shown[0])
	if changed {
		err = save(shown[0], edited)
	}

	if err != nil {
		return fmt.Errorf("%w\nYour file is kept. Correct it, and run: %s apply -f %s",
			err, o.Installation.Self(), output.ShellQuote(path))
	}

	if changed {
		fmt.Fprintf(o.Out, "Updated the %s %s.\n", o.kind, o.name)
	} else {
		fmt.Fprintf(o.Out, "The %s %s is unchanged.\n", o.kind, o.name)
	}
	return os.Remove(path)
}

func writeTemporary(text []byte) (path string, err error) {
	f, err := os.CreateTemp("", "epx-edit-*.yaml")
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	return f.Name(), errors.Join(err, f.Close())
}

// editFile lets the user change the file at path, which holds shown, and returns the result.
func editFile(f *factory.Factory, shown manifest.Object, path string) (manifest.Object, error) {
	if child.Run(f.Streams, editorCommand(path), true) != nil {
		return manifest.Object{}, errors.New("the editor has failed; set EDITOR to choose another")
	}

	objects, err := readObjects(f.In, path)
	if err != nil {
		return manifest.Object{}, err
	}

	edited := objects[0]
	if len(objects) > 1 || edited.Row || edited.String() != shown.String() ||
		edited.GetNamespace() != shown.GetNamespace() {
		return manifest.Object{},
			exit.Usagef("the file must hold one object, with the same kind, metadata.name and metadata.namespace")
	}
	return edited, nil
}

// editorCommand returns the command line that opens path. As for git, the variables can hold arguments.
func editorCommand(path string) []string {
	editor := strings.TrimSpace(cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")))
	if runtime.GOOS != "windows" {
		return []string{"sh", "-c", cmp.Or(editor, "vi") + ` "$1"`, "sh", path}
	}
	if quoted, ok := strings.CutPrefix(editor, `"`); ok {
		program, arguments, _ := strings.Cut(quoted, `"`)
		return slices.Concat([]string{program}, strings.Fields(arguments), []string{path})
	}
	return append(strings.Fields(cmp.Or(editor, "notepad")), path)
}
