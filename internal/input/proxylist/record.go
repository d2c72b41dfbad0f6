package proxylist

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
)

var (
	errNoAddress = errors.New("there is no host")
	errHost      = errors.New("the host is not an IP address or a DNS name; a name without a dot needs --format")
	errNoPort    = errors.New("there is no port")
	errPort      = errors.New("the port is not a number from 1 to 65535")
	// errUnreadLogin is completed by the caller, which knows the remedy.
	errUnreadLogin = ambiguousf("a field with an unknown name seems to hold credentials")

	// Spreadsheets write the port 8080 as 8080.0 or 8,080.
	decimalPort = regexp.MustCompile(`^(\d+)[.,]00?$`)
	groupedPort = regexp.MustCompile(`^(\d\d?)[,.'’\pZ](\d{3})(?:[.,]00?)?$`)

	// joinSOCKSVersion keeps "SOCKS 4" from being read as "socks".
	joinSOCKSVersion = strings.NewReplacer("socks ", "socks", "socks-", "socks", "socks_", "socks")
)

// record is a table row or a JSON object.
type record struct {
	values [fieldCount]string
	ranks  [fieldCount]int
	// conflict says that two columns of the same name have different values.
	conflict bool
	// unreadLogin says that a fieldUnreadLogin has a value.
	unreadLogin bool
	attributes  map[string]string
}

func (r *record) set(c column, value string) {
	if !c.field.isPassword() {
		value = trim(value)
	}
	if c.field == fieldNone || value == "" || !c.field.isLogin() && isPlaceholder(value) {
		return
	}
	if c.field == fieldUnreadLogin {
		r.unreadLogin = r.unreadLogin || !isYes(value) && !isNo(value)
		return
	}

	switch old := r.values[c.field]; {
	case old == "" || c.rank < r.ranks[c.field]:
		r.values[c.field], r.ranks[c.field] = value, c.rank
	case c.rank == r.ranks[c.field] && value != old:
		r.conflict = true
	}
}

func (r *record) setAttribute(key, value string) {
	if key, value = Slug(key), Slug(value); key == "" || value == "" {
		return
	}
	if r.attributes == nil {
		r.attributes = map[string]string{}
	}
	r.attributes[key] = value
}

// isPlaceholder recognizes what exports write for no value. "NA" is not among them, because it is
// Namibia.
func isPlaceholder(value string) bool {
	return slices.ContainsFunc([]string{"-", "–", "—", "n/a", "#n/a", "null", "none", "nan", `\N`},
		func(s string) bool { return strings.EqualFold(s, value) })
}

func isYes(value string) bool {
	return slices.Contains([]string{"1", "1.0", "true", "yes", "y", "x", "+", "✓", "✔", "ja", "wahr", "да"},
		strings.ToLower(value))
}

func isNo(value string) bool {
	return slices.Contains([]string{"0", "false", "no", "n"}, strings.ToLower(value))
}

func (r *record) hasPort() bool {
	return r.values[fieldPort] != "" || r.values[fieldHTTPPort] != "" || r.values[fieldSOCKSPort] != ""
}

func (r *record) entry(options Options) (Entry, error) {
	e, err := r.address(options.Format)
	if err != nil {
		return Entry{}, err
	}
	if r.conflict {
		return Entry{}, ambiguousf("two fields of the same name have different values; remove one")
	}

	if e.Scheme == "" {
		if e.Scheme, err = r.scheme(options.Scheme); err != nil {
			return Entry{}, err
		}
	}

	if err := r.completePort(&e, options.Scheme); err != nil {
		return Entry{}, err
	}

	if e.Username == "" && e.Password == "" {
		e.Username, e.Password = r.credentials(cmp.Or(e.Scheme, options.Scheme))
	} else if e.Password == "" && !isPlaceholder(r.values[fieldPassword]) { // The address was user@host:port.
		e.Password = r.values[fieldPassword]
	}

	if country := r.values[fieldCountry]; country != "" {
		r.setAttribute("country", country)
	}
	if city := r.values[fieldCity]; city != "" {
		r.setAttribute("city", city)
	}
	e.Attributes = r.attributes
	return e, nil
}

// losesLogin says whether e, which was read from r, may lack credentials that r has. A format or
// default credentials settle that.
func (r *record) losesLogin(e Entry, options Options) bool {
	return r.unreadLogin && e.Password == "" && options.Format == Auto && (options.Username == "" || e.Username != "")
}

// address reads the address field, which is a host with an optional scheme, or a whole line.
func (r *record) address(format Format) (Entry, error) {
	address := r.values[fieldAddress]
	if address == "" {
		return Entry{}, errNoAddress
	}

	scheme, bare, err := cutScheme(address)
	if err != nil {
		return Entry{}, err
	}

	name := strings.TrimSuffix(bare, "/")
	if host, ok := parseHost(name, format != Auto || scheme != "" || isLocalhost(name)); ok {
		return Entry{Scheme: scheme, Host: host}, nil
	}
	if !strings.Contains(bare, ":") {
		return Entry{}, errHost
	}
	return parseLine(address, format)
}

// scheme returns "" if the record names none. preferred is the user's choice, if any.
func (r *record) scheme(preferred string) (string, error) {
	if scheme, ok := parseScheme(r.values[fieldScheme]); ok {
		return scheme, nil
	}

	text := cmp.Or(r.values[fieldScheme], r.values[fieldProtocol])
	if kind := strings.ToLower(r.values[fieldType]); text == "" &&
		(strings.Contains(kind, "http") || strings.Contains(kind, "socks")) {
		text = kind
	}

	if text == "" {
		return r.flaggedScheme(preferred)
	}

	var offered []string
	text = joinSOCKSVersion.Replace(strings.ToLower(text))
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !isAlphanumeric(r) }) {
		if scheme, ok := parseScheme(word); ok {
			offered = append(offered, scheme)
		}
	}

	// Some vendors call an ordinary proxy "HTTPS" because it carries https:// URLs.
	if preferred == schemeHTTP && slices.Contains(offered, schemeHTTPS) {
		return schemeHTTP, nil
	}

	for _, scheme := range []string{preferred, schemeHTTP, schemeHTTPS, schemeSOCKS5} {
		if slices.Contains(offered, scheme) {
			return scheme, nil
		}
	}
	return "", errScheme
}

// flaggedScheme reads a record that has a yes or no for each protocol. A flag named SSL or HTTPS
// says only that the proxy carries https:// URLs, so it is not read.
func (r *record) flaggedScheme(preferred string) (string, error) {
	http, socks5 := isYes(r.values[fieldHTTPFlag]), isYes(r.values[fieldSOCKS5Flag])
	switch {
	case socks5 && (!http || preferred == schemeSOCKS5):
		return schemeSOCKS5, nil
	case http && preferred != schemeHTTPS:
		return schemeHTTP, nil
	case !http && isYes(r.values[fieldSOCKS4Flag]):
		return "", errScheme
	}
	return "", nil
}

// completePort sets the port of e. Where each protocol has its own port, the port that is used also
// decides the scheme.
func (r *record) completePort(e *Entry, preferred string) error {
	text, http, socks := r.values[fieldPort], r.values[fieldHTTPPort], r.values[fieldSOCKSPort]
	wantsSOCKS := cmp.Or(e.Scheme, preferred) == schemeSOCKS5
	switch {
	case e.Port != 0 && text == "":
		return nil
	case e.Port != 0:
	case socks != "" && (wantsSOCKS || text == "" && http == ""):
		text, e.Scheme = socks, schemeSOCKS5
	case text == "" && http != "":
		text, e.Scheme = http, schemeHTTP
	case text == "":
		return errNoPort
	}

	port, ok := parsePort(text)
	if !ok {
		port, ok = parsePort(groupedPort.ReplaceAllString(decimalPort.ReplaceAllString(strings.TrimPrefix(text, "'"),
			"$1"), "$1$2"))
	}

	if !ok {
		return errPort
	}
	if e.Port != 0 && e.Port != port {
		return errors.New("the address and the port field give different ports")
	}
	e.Port = port
	return nil
}

func (r *record) credentials(scheme string) (username, password string) {
	username, password = r.values[fieldUsername], r.values[fieldPassword]
	socksUsername, socksPassword := r.values[fieldSOCKSUsername], r.values[fieldSOCKSPassword]
	if scheme == schemeSOCKS5 {
		username, password = cmp.Or(socksUsername, username), cmp.Or(socksPassword, password)
	} else if password == "" {
		username, password = cmp.Or(username, socksUsername), socksPassword
	}

	if username == "" && password == "" {
		if username, password, ok := strings.Cut(r.values[fieldCredentials], ":"); ok {
			return username, password
		}
	}

	if trim(password) == "" {
		password = ""
	}
	if isPlaceholder(username) && (password == "" || isPlaceholder(password)) {
		return "", ""
	}
	return username, password
}
