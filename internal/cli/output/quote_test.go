package output

import "testing"

func TestWindowsQuote(t *testing.T) {
	for text, want := range map[string]string{
		`C:\kube\config`:                `C:\kube\config`,
		`C:\My Files\config`:            `"C:\My Files\config"`,
		`https://shop.example/?a=1&b=2`: `"https://shop.example/?a=1&b=2"`,
		`@admin`:                        `"@admin"`,
		`it's $HOME’`:                   `'it''s $HOME’’'`,
		`a”b`:                           `'a”b'`,
	} {
		if got := windowsQuote(text); got != want {
			t.Errorf("%s gives %s, want %s", text, got, want)
		}
	}
}
