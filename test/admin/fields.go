package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Fields maps the path of each field of some objects to its value.
type Fields map[string]any

// Get returns the fields of what kubectl get finds with these arguments.
func (s Shell) Get(args ...string) Fields {
	s.T.Helper()
	var list struct{ Items []map[string]any }
	must(s.T, json.Unmarshal([]byte(s.Run(`kubectl get -o json "$@"`, args...)), &list))
	if len(list.Items) == 0 {
		s.T.Fatalf("kubectl get %v finds nothing", args)
	}

	f := Fields{}
	for _, object := range list.Items {
		metadata, _ := object["metadata"].(map[string]any)
		f.Add(fmt.Sprint(object["kind"], "/", metadata["name"]), object)
	}
	return f
}

// Add adds the fields of a decoded JSON value below path. A condition is named by its type.
func (f Fields) Add(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, v := range value {
			f.Add(path+"."+key, v)
		}
	case []any:
		for i, v := range value {
			var key any = i
			if condition, ok := v.(map[string]any); ok && condition["type"] != nil {
				key = condition["type"]
			}
			f.Add(fmt.Sprintf("%s[%v]", path, key), v)
		}
	default:
		f[path] = value
	}
}

var (
	// changing matches the fields that must still exist, but whose values are measurements or text
	// for people. A busy node can change the times of a Pod's conditions. The Pod's UID and
	// container ID show that it is still the same Pod.
	changing = regexp.MustCompile(`\.(resourceVersion|message|lastHealthCheckTime|latencyMillis)$|^ProviderHealth/.*(Time$|\.details\.)|^Pod/.*Time$|` +
		`^epx ((up|serve): \.(pid|console|httpsSite)|env: \.HTTPS_ORIGIN|console: \.link)$`)
	// removed matches the undocumented fields that a stored sample lists, but epx no longer prints.
	removed = regexp.MustCompile(`^epx (up: \.repeatsImports|serve: \.storesObjects)$`)
	// edited matches what changes when a test edits a Proxy to make the operator reconcile it.
	edited = regexp.MustCompile(`^Proxy/.*\.(generation|observedGeneration)$`)
)

// KeptIn checks that each field is still there with its value. This covers UIDs, instance IDs,
// attempts, addresses, and the conditions with their transition times, which would show that a
// Proxy was not Ready for a moment.
func (f Fields) KeptIn(t *testing.T, after Fields) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(f)) {
		if removed.MatchString(path) {
			continue
		}
		if value, ok := after[path]; !ok {
			t.Errorf("%s was %v and is lost", path, f[path])
		} else if value != f[path] && !gainsOnlyBackupKeys(path, f[path], value) && !changing.MatchString(path) && !edited.MatchString(path) {
			t.Errorf("%s was %v and is now %v", path, f[path], value)
		}
	}
}

// gainsOnlyBackupKeys reports whether the annotation that lists a pool's managed keys has changed
// only by gaining the keys that exclude a member from backups.
func gainsOnlyBackupKeys(path string, before, after any) bool {
	var old, current map[string][]string
	if !strings.HasSuffix(path, "/pool-keys") ||
		json.Unmarshal(fmt.Append(nil, before), &old) != nil || json.Unmarshal(fmt.Append(nil, after), &current) != nil {
		return false
	}
	old["labels"] = slices.Sorted(slices.Values(append(old["labels"], "velero.io/exclude-from-backup")))
	old["annotations"] = slices.Sorted(slices.Values(append(old["annotations"], "crawl.example.com/excluded-from-backup-by")))
	return maps.EqualFunc(old, current, slices.Equal)
}
