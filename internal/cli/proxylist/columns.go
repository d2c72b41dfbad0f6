package proxylist

import (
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
	// fieldCredentials holds user:pass.
	fieldCredentials
	// fieldScheme means what it means in a URL, fieldProtocol may list several, and fieldType may also be a product name.
	fieldScheme
	fieldProtocol
	fieldType
	fieldCountry
	fieldCity
	fieldCount
)

// column is a recognized name. Where a record has several for one field, the lowest rank wins.
type column struct {
	field field
	rank  int
}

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
		fieldType:        "type typ тип",
		fieldCountry:     "countrycode countryiso countryisocode cc country countryname land страна",
		fieldCity:        "city cityname stadt город",
	} {
		for rank, name := range strings.Fields(names) {
			out[name] = column{f, rank}
		}
	}
	return out
}()

// columnNamed matches a name in any case and spelling, such as "Proxy Address", "proxy_address" and "Port (HTTP)".
func columnNamed(name string) column {
	const maxNameBytes, lastRank = 100, 1000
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
	}
	return column{}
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
