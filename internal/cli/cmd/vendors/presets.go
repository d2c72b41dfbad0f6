package vendors

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// PresetsOptions are the inputs of epx get presets.
type PresetsOptions struct {
	*factory.Factory
	names []string
}

// NewGetPresets returns the command epx get presets.
func NewGetPresets(f *factory.Factory) *cobra.Command {
	o := &PresetsOptions{Factory: f}
	return &cobra.Command{
		Use: "presets [NAME...]", Aliases: []string{"preset"}, Short: "List the presets of epx create vendor",
		Long: `List the presets of epx create vendor, with the form of the credentials that each
expects, and the day on which it was checked against the vendor's documentation.
With -o yaml, it also shows their error rules, all of their sources, and the
deprecated presets. No preset has run against the real vendor.`,
		ValidArgsFunction: completePresets,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runPresets(cmd.Context(), o)
		},
	}
}

func runPresets(_ context.Context, o *PresetsOptions) error {
	presets, err := preset.All()
	if err != nil {
		return err
	}
	if len(o.names) > 0 {
		presets = nil
	}

	for _, name := range o.names {
		p, err := presetNamed(name)
		if err != nil {
			return exit.WithCode(exit.NotFound, err)
		}
		warnIfDeprecated(o.Notes, p)
		presets = append(presets, p)
	}

	for i := range presets {
		presets[i].Rotating = *presets[i].Spec(nil)
	}
	return o.Print(presets, func() {
		if len(o.names) == 0 {
			presets = slices.DeleteFunc(presets, isDeprecated)
		}
		output.Table(o.Out, "NAME CREDENTIALS TEMPLATE SOURCE CHECKED", presets, func(p preset.Preset) []any {
			template := cmp.Or(p.Rotating.Username, "{username}") + ":" + cmp.Or(p.Rotating.Password, "{password}")
			return []any{p.Name, p.Login, template, p.Sources[0], p.Checked}
		})
		fmt.Fprintln(o.Notes,
			"No preset has run against the real vendor. Check yours with epx create vendor --check-url.")
	})
}

func presetNamed(name string) (preset.Preset, error) {
	presets, err := preset.All()
	if err != nil {
		return preset.Preset{}, err
	}

	i := slices.IndexFunc(presets, func(p preset.Preset) bool { return p.Name == name })
	if i < 0 {
		return preset.Preset{}, fmt.Errorf("there is no preset %q; choose %s",
			name, output.Either(presetNames(presets)))
	}
	return presets[i], nil
}

func isDeprecated(p preset.Preset) bool { return p.Deprecated != "" }

func warnIfDeprecated(notes io.Writer, p preset.Preset) {
	if isDeprecated(p) {
		output.Warn(notes, fmt.Sprintf("the preset %s is deprecated: %s", p.Name, p.Deprecated))
	}
}

// presetNames returns the names from which a user should choose.
func presetNames(presets []preset.Preset) (names []string) {
	for _, p := range presets {
		if !isDeprecated(p) {
			names = append(names, p.Name)
		}
	}
	return names
}

func completePresets(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	presets, _ := preset.All() // A completion cannot report an error.
	return presetNames(presets), cobra.ShellCompDirectiveNoFileComp
}
