package importer

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// openList returns a list in a file, and a function that returns its proxies as host:password with
// their names.
func openList(t *testing.T, path string, args ...string) (*List, func() map[string]string) {
	t.Helper()
	var flags Flags
	set := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	flags.Register(set, true)
	if err := set.Parse(append(args, "--proxies", path)); err != nil {
		t.Fatal(err)
	}

	l, err := flags.Open(t.Context(), nil, t.Output(), "default")
	if err != nil {
		t.Fatal(err)
	}

	var current map[string]string
	l.Deliver(func(proxies []*v1alpha1.Proxy, secrets []*corev1.Secret) {
		current = map[string]string{}
		for _, p := range proxies {
			i := slices.IndexFunc(secrets, func(s *corev1.Secret) bool { return s.Name == p.Spec.Auth.SecretRef.Name })
			current[p.Spec.Endpoint.Host+":"+string(secrets[i].Data["password"])] = p.Name
		}
	})
	return l, func() map[string]string { return current }
}

func TestList_KeepsAMissingProxyUntilItFailsOrIsMissingThreeTimes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "list.txt")
	write := func(entries string) {
		list := ""
		for entry := range strings.FieldsSeq(entries) {
			list += strings.Replace(entry, ":", ".test:3128:user:", 1) + "\n"
		}
		if err := os.WriteFile(path, []byte(list), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a:one b:one c:one")

	l, current := openList(t, path)
	first := current()
	for _, step := range []struct{ list, failing, want string }{
		{list: "a:two d:two", want: "a:two b:one c:one d:two"},
		{list: "", failing: "b.test:one", want: "a:two b:one c:one d:two"},
		{list: "a:two d:two", failing: "b.test:one", want: "a:two c:one d:two"},
		{list: "a:two c:one", want: "a:two c:one d:two"},
		{list: "a:two", want: "a:two c:one d:two"},
		{list: "a:two", want: "a:two c:one"},
		{list: "a:two", want: "a:two"},
	} {
		write(step.list)
		_, err := l.refresh(t.Context(), sets.New(first[step.failing]), nil)
		got := strings.ReplaceAll(strings.Join(sets.List(sets.KeySet(current())), " "), ".test", "")
		if got != step.want || (err != nil) != (step.list == "") {
			t.Fatalf("after the list %q: %s and the error %v, want %s", step.list, got, err, step.want)
		}
	}

	if current()["a.test:two"] != first["a.test:one"] {
		t.Error("a new password has changed the name of its Proxy, which would end its sessions")
	}
}

// The sample is version 1 of the format, which every later release must read.
func TestRestore_ReadsEveryFlagOfASavedImport(t *testing.T) {
	sample, err := os.ReadFile("testdata/saved-import-v1.json")
	if err != nil {
		t.Fatal(err)
	}

	l, err := Restore(sample, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	l.o.refresh = l.schedule.every
	if again, err := l.o.encode(l.namespace); err != nil || string(again) != strings.TrimSpace(string(sample)) {
		t.Errorf("it is saved again as %s, with the error %v", again, err)
	}

	for _, damaged := range []string{"", "{}", `{"version": 2}`, `{"version": 1, "password": ["hunter2"]}`} {
		if _, err := Restore([]byte(damaged), nil, time.Now()); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s gives the error %v", damaged, err)
		}
	}
}
