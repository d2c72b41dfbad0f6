package proxylist

import (
	"regexp"
	"strings"
	"unicode"
)

// field is the meaning of a table column or a JSON field.
type field int

const (
	fieldNone field = iota
	// fieldAddress holds a host or a whole line.
	fieldAddress
	fieldPort
	fieldHTTPPort
	fieldSOCKSPort
	fieldUsername
	fieldPassword
	fieldSOCKSUsername
	fieldSOCKSPassword
	// fieldCredentials holds user:pass.
	fieldCredentials
	// fieldScheme means what it means in a URL, fieldProtocol may list several, and fieldType may
	// also be a product name.
	fieldScheme
	fieldProtocol
	fieldType
	// These hold yes or no for one protocol.
	fieldHTTPFlag
	fieldSOCKS4Flag
	fieldSOCKS5Flag
	fieldCountry
	fieldCity
	// fieldUnreadLogin has a name that suggests credentials without saying which part of them it holds.
	fieldUnreadLogin
	fieldCount
)

// isLogin says whether f is a user name or a password.
func (f field) isLogin() bool { return f == fieldUsername || f == fieldSOCKSUsername || f.isPassword() }

func (f field) isPassword() bool { return f == fieldPassword || f == fieldSOCKSPassword }

// isUnread says whether the value of f has no effect on an entry.
func (f field) isUnread() bool { return f == fieldNone || f == fieldUnreadLogin }

// column is a recognized name. Where a record has several for one field, the lowest rank wins.
type column struct {
	field field
	rank  int
}

// lastRank is that of a name with a qualifier, which loses against every plain name.
const lastRank = 1000

// loginHint matches a name, in lower case and with blanks between its words, that suggests credentials.
var loginHint = regexp.MustCompile(`^(?:u|p|account)$|\b(?:user|usr|uname|login|pass|pwd?|psw|passw\w*|passphrase|passcode|secret|token|apikey|key|creds?|credentials?)$`)

// columns maps folded names, without a "proxy" prefix, to their meaning.
var columns = func() map[string]column {
	out := map[string]column{}
	for f, names := range map[field]string{
		// A vendor that gives both an entry point and an IP address means the exit by the latter.
		fieldAddress: "entrypoint entry endpoint gateway connectionaddress host server hostname hostaddress serveraddress hostip iphost serverip " +
			"proxy proxies address addr adresse адрес хост прокси ipport hostport ip ipaddress ipaddr ipadresse ipv4 ipv6 domain url uri",
		fieldPort:        "port portnumber portno entryport serverport puerto porta порт 端口",
		fieldHTTPPort:    "httpport porthttp portshttp httphttpsport httpsport porthttps",
		fieldSOCKSPort:   "socks5port portsocks5 portssocks5 socksport portsocks",
		fieldUsername:    "username login loginname user authuser usr userid benutzername benutzer usuario utilisateur логин 用户名",
		fieldPassword:    "password pass passwd pwd pw authpass passwort kennwort contraseña senha motdepasse пароль 密码",
		fieldCredentials: "credentials userpass usernamepassword loginpassword auth",
		fieldScheme:      "scheme",
		fieldProtocol:    "protocol protocols proto protokoll протокол",
		fieldType:        "type typ тип version",
		fieldHTTPFlag:    "http ishttp supportshttp",
		fieldSOCKS4Flag:  "socks4 issocks4 supportssocks4",
		fieldSOCKS5Flag:  "socks5 issocks5 supportssocks5 socks",
		fieldCountry:     "countrycode countryiso countryisocode cc country countryname land страна",
		fieldCity:        "city cityname stadt город",
	} {
		for rank, name := range strings.Fields(names) {
			out[name] = column{f, rank}
		}
	}
	return out
}()

// columnNamed matches a name in any case and spelling, such as "Proxy Address", "proxy_address" and
// "Port (HTTP)".
func columnNamed(name string) column {
	const maxNameBytes = 100
	if len(name) > maxNameBytes {
		return column{}
	}

	folded := fold(name)
	if c, ok := columns[folded]; ok {
		return c
	}
	if c, ok := columns[strings.TrimPrefix(folded, "proxy")]; ok {
		return c
	}
	if f := qualifiedLogin(strings.TrimPrefix(folded, "proxy")); f != fieldNone && !strings.ContainsAny(name, ":@") {
		return column{f, lastRank}
	}

	if before, _, found := strings.Cut(name, "("); found {
		c := columnNamed(before)
		c.rank += lastRank // "IP (exit)" must lose against any plain name
		return c
	}

	switch {
	case strings.HasSuffix(folded, "password") && !strings.ContainsAny(name, ":@"):
		return column{fieldPassword, lastRank}
	case strings.HasSuffix(folded, "username") && !strings.ContainsAny(name, ":@"):
		return column{fieldUsername, lastRank}
	case loginHint.MatchString(words(name)):
		return column{field: fieldUnreadLogin}
	}
	return column{}
}

// qualifiedLogin recognizes folded names such as httpuser and passwordsocks5.
func qualifiedLogin(folded string) field {
	for _, qualifier := range []string{"http", "https", "socks", "socks5", "auth", "basic", "basicauth", "account"} {
		name, found := strings.CutPrefix(folded, qualifier)
		if !found {
			name, found = strings.CutSuffix(folded, qualifier)
		}
		if !found {
			continue
		}

		name = strings.TrimPrefix(name, "proxy")
		switch f, socks := columns[name].field, strings.HasPrefix(qualifier, "socks"); {
		case strings.HasSuffix(name, "id"): // account_user_id is a row number at the vendor.
		case f == fieldUsername && socks:
			return fieldSOCKSUsername
		case f == fieldPassword && socks:
			return fieldSOCKSPassword
		case f.isLogin():
			return f
		}
	}
	return fieldNone
}

// words turns a name such as "zone_pass" or "zonePass" into "zone pass".
func words(name string) string {
	var out strings.Builder
	var previous rune
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			out.WriteByte(' ')
		}
		if previous = r; !unicode.IsLetter(r) {
			r = ' '
		}
		out.WriteRune(unicode.ToLower(r))
	}
	return strings.TrimSpace(out.String())
}

// fold keeps the letters and digits of a name, in lower case.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}
