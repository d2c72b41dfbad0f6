package logs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func add(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.WriteString(text)
}

func TestReadFiles_TheTailReachesIntoTheRotatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.log")
	add(t, path+".1", "one\ntwo\nthr")
	add(t, path, "ee\nfour")
	for tail, want := range map[int]string{
		-1: "one two three four", 0: "", 3: "two three four", 9: "one two three four",
	} {
		var got []string
		err := ReadFiles(t.Context(), []File{{"missing", path + "x"}, {"a", path}}, Options{Tail: tail,
			Line: func(_, text string) error {
				got = append(got, text)
				return nil
			}})
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("tail %d: %q, %v", tail, got, err)
		}
	}
}

func TestFileReader_LosesAndRepeatsNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.log")
	var got []string
	r := &fileReader{path: path}
	defer r.close()

	r.begin(Options{Tail: 1, Follow: true}, func(text string) error {
		got = append(got, text)
		return nil
	})

	want := func(reason string, lines ...string) {
		t.Helper()
		if err := r.poll(); err != nil || !slices.Equal(got, lines) {
			t.Fatalf("%s: %q, %v", reason, got, err)
		}
		got = nil
	}
	want("no file")
	add(t, path, "one\ntwo\nthr")
	want("created", "one", "two")
	add(t, path, "ee\nfo")
	os.Rename(path, path+".1")
	add(t, path, "ur\n")
	want("rotated", "three", "four")
	want("unchanged")
	os.WriteFile(path, []byte("5\n"), 0o600)
	want("emptied", "5")
	os.Remove(path)
	want("removed")
	add(t, path, strings.Repeat("x", 2*maxLineBytes)+"\nseven\n")
	want("created again", strings.Repeat("x", maxLineBytes), "seven")
}

func FuzzSplitter(f *testing.F) {
	f.Add("one\n\ntwo\nthree", uint(6))
	f.Fuzz(func(t *testing.T, text string, cut uint) {
		text = text[:min(len(text), maxLineBytes)] + "\n"
		cut %= uint(len(text))
		var got strings.Builder
		s := splitter{line: func(line string) error {
			got.WriteString(line + "\n")
			return nil
		}}
		s.Write([]byte(text[:cut]))
		s.Write([]byte(text[cut:]))
		if got.String() != text {
			t.Errorf("got %q", got.String())
		}
	})
}
