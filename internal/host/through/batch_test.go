package through

import "testing"

func TestBatchCommandLine_KeepsEachArgumentOneWord(t *testing.T) {
	const file = `C:\Program Files\nodejs\npx.CMD`
	if !IsBatchFile(file) || IsBatchFile(`C:\a.cmd\curl.exe`) {
		t.Error("IsBatchFile does not go by the extension")
	}

	for arg, want := range map[string]string{
		`--out`:                         `--out`,
		`C:\out\`:                       `C:\out\`,
		``:                              `""`,
		`a=b`:                           `"a=b"`,
		`https://shop.example/?a=1&b=2`: `"https://shop.example/?a=1&b=2"`,
		`C:\my pages\`:                  `"C:\my pages\\"`,
		`say "a|b"`:                     `"say ""a|b"""`,
		`a\"b`:                          `"a\\""b"`,
		`%PATH%`:                        `"%%cd:~,%PATH%%cd:~,%"`,
	} {
		want = `cmd.exe /e:on /v:off /d /s /c ""` + file + `" ` + want + `"`
		if got, err := BatchCommandLine(file, []string{arg}); got != want || err != nil {
			t.Errorf("%s gives %s, %v; want %s", arg, got, err, want)
		}
	}

	if _, err := BatchCommandLine(file, []string{"a\nb"}); err == nil {
		t.Error("a line break was accepted")
	}
}
