package proxylist_test

import (
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

var entries = rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) proxylist.Entry {
	e := proxylist.Entry{
		Scheme: rapid.SampledFrom(proxylist.Schemes()).Draw(t, "scheme"),
		Host: rapid.StringMatching(`192\.0\.2\.[1-9][0-9]?|2001:db8::[1-9a-f]|[a-z][a-z0-9]{0,5}\.example`).Draw(t,
			"host"),
		Port: rapid.Int32Range(1, 65535).Draw(t, "port"),
	}
	if rapid.Bool().Draw(t, "credentials") {
		e.Username = rapid.StringMatching(`[a-z0-9][a-z0-9@.,_ä-]{0,8}`).Draw(t, "username")
		e.Password = rapid.StringMatching(`([!-~][ -~ä€😀]{0,10}[a-z0-9])?`).Draw(t, "password")
	}
	return e
}), 1, 8, func(e proxylist.Entry) string { return fmt.Sprint(e) })

func hostPort(e proxylist.Entry) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// write renders a list with the standard library's encoders, or in the shape that format names.
func write(t *rapid.T, list []proxylist.Entry, format proxylist.Format) string {
	var out strings.Builder
	table := csv.NewWriter(&out)
	if format == proxylist.CSV {
		table.Comma = rapid.SampledFrom([]rune(",;\t|")).Draw(t, "delimiter")
		table.Write([]string{"Protocol", "Password", "Host", "Port", "Login"})
	}

	for _, e := range list {
		switch {
		case format == proxylist.JSON:
			json.NewEncoder(&out).Encode(e)
		case format == proxylist.CSV:
			table.Write([]string{e.Scheme, e.Password, e.Host, strconv.Itoa(int(e.Port)), e.Username})
		case e.Username == "":
			fmt.Fprintf(&out, "%s://%s\n", e.Scheme, hostPort(e))
		case format == proxylist.UserAtHost:
			fmt.Fprintln(&out, &url.URL{
				Scheme: e.Scheme, User: url.UserPassword(e.Username, e.Password), Host: hostPort(e),
			})
		default:
			line := strings.NewReplacer("host:port", hostPort(e), "user",
				e.Username, "pass", e.Password).Replace(string(format))
			fmt.Fprintf(&out, "%s://%s\n", e.Scheme, line)
		}
	}

	table.Flush()
	return out.String()
}

// save applies an editor's choice of line ends and encoding.
func save(t *rapid.T, text string) []byte {
	text = strings.ReplaceAll(text, "\n", rapid.SampledFrom([]string{"\n", "\r\n", "\r", "\n\n"}).Draw(t, "line end"))
	order := rapid.SampledFrom([]binary.AppendByteOrder{nil, binary.LittleEndian, binary.BigEndian}).Draw(t, "UTF-16")
	if order == nil {
		return []byte(rapid.SampledFrom([]string{"", "\ufeff"}).Draw(t, "mark") + text)
	}

	var data []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestParse_ReadsBackWhatWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := entries.Draw(t, "entries")
		format := rapid.SampledFrom([]proxylist.Format{
			proxylist.HostFirst, proxylist.UserFirst, proxylist.UserAtHost,
			proxylist.HostAtUser, proxylist.CSV, proxylist.JSON,
		}).Draw(t, "format")
		data := save(t, write(t, want, format))
		got, err := proxylist.Parse(data, proxylist.Options{Format: format})
		if diff := cmp.Diff(want, got, ignoreNumbers); err != nil || diff != "" {
			t.Fatalf("with the format: error %v, difference (-want +got):\n%s", err, diff)
		}

		// Detection may give up and ask for the format, but must never read something else.
		got, err = proxylist.Parse(data, proxylist.Options{})
		if diff := cmp.Diff(want, got, ignoreNumbers); diff != "" &&
			(err == nil || !strings.Contains(err.Error(), "--format")) {
			t.Fatalf("without the format: error %v, difference (-want +got):\n%s", err, diff)
		}
	})
}

func FuzzParse(f *testing.F) {
	for _, data := range samples(f) {
		f.Add(data, uint8(0))
	}
	f.Add([]byte("sep=;\ntitle\nip;port;user;pass\n192.0.2.1;zzz;u;\"zzz\""), uint8(6))
	label := regexp.MustCompile(`^[a-z0-9]([-a-z0-9_.]{0,61}[a-z0-9])?$`)
	f.Fuzz(func(t *testing.T, data []byte, n uint8) {
		formats := proxylist.Formats()
		columns := [][]string{nil, nil, {"proxy", "country", "-"}, {"host", "port", "user", "pass", "city"}}
		list, err := proxylist.Parse(data, proxylist.Options{
			Format: proxylist.Format(formats[int(n)%len(formats)]), Columns: columns[n/64],
		})
		if err != nil {
			if strings.Contains(err.Error(), "zzz") || strings.Contains(err.Error(), "192.") ||
				strings.Contains(err.Error(), "example.") {
				t.Fatalf("the error quotes the input: %v", err)
			}
			return
		}

		for _, e := range list {
			for key, value := range e.Attributes {
				if !label.MatchString(key) || !label.MatchString(value) {
					t.Fatalf("the attribute %q=%q is not a label", key, value)
				}
			}

			if e.Host == "" || e.Port < 1 || e.Port > 65535 ||
				proxylist.CheckCredentials(e.Scheme, e.Username, e.Password) != nil {
				t.Fatalf("invalid entry %+v", e)
			}
		}

		if len(list) == 0 {
			t.Fatal("neither entries nor an error")
		}
	})
}
