package v1alpha1

import "time"

// Defaults of Rotating, which are never stored.
const (
	DefaultIDLength int32 = 8
	DefaultMaxAge         = 10 * time.Minute
	// DefaultRotatingProbeInterval is long because vendors charge for the traffic of probes.
	DefaultRotatingProbeInterval = 5 * time.Minute
)

// ReasonAccountExhausted is the reason of the Healthy condition while a rule of Rotating.Errors with the meaning Exhausted matches the
// vendor's response to probes.
const ReasonAccountExhausted = "AccountExhausted"

// Rotating describes an endpoint with many exits. If neither template has {id} and ports is unset, the vendor chooses another exit for
// each connection.
//
// +kubebuilder:validation:XValidation:rule="!has(self.username) || self.username.findAll('[{][^][{}]*[}]').all(p, p in ['{username}', '{username:upper}', '{id}', '{id:upper}'] || (has(self.choices) && self.choices.exists(k, p in ['{' + k + '}', '{' + k + ':upper}'])))",message="username has an unknown placeholder; it can have {username}, {id} and the keys of choices, each also with :upper",messageExpression="'username has the unknown placeholder %s; it can have {username}, {id} and the keys of choices, each also with :upper'.format([self.username.findAll('[{][^][{}]*[}]').filter(p, !(p in ['{username}', '{username:upper}', '{id}', '{id:upper}'] || (has(self.choices) && self.choices.exists(k, p in ['{' + k + '}', '{' + k + ':upper}']))))[0]])",fieldPath=".username"
// +kubebuilder:validation:XValidation:rule="!has(self.password) || self.password.findAll('[{][^][{}]*[}]').all(p, p in ['{username}', '{username:upper}', '{password}', '{password:upper}', '{id}', '{id:upper}'] || (has(self.choices) && self.choices.exists(k, p in ['{' + k + '}', '{' + k + ':upper}'])))",message="password has an unknown placeholder; it can have {username}, {password}, {id} and the keys of choices, each also with :upper",messageExpression="'password has the unknown placeholder %s; it can have {username}, {password}, {id} and the keys of choices, each also with :upper'.format([self.password.findAll('[{][^][{}]*[}]').filter(p, !(p in ['{username}', '{username:upper}', '{password}', '{password:upper}', '{id}', '{id:upper}'] || (has(self.choices) && self.choices.exists(k, p in ['{' + k + '}', '{' + k + ':upper}']))))[0]])",fieldPath=".password"
// +kubebuilder:validation:XValidation:rule="!has(self.id) || has(self.ports) || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).matches('[{]id(:upper)?[}]')",message="id is set, but neither username nor password has {id}",fieldPath=".id"
// +kubebuilder:validation:XValidation:rule="!has(self.ports) || !(has(self.id) || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).matches('[{]id(:upper)?[}]'))",message="ports cannot be combined with id or {id}",fieldPath=".ports"
// +kubebuilder:validation:XValidation:rule="!has(self.choices) || self.choices.all(k, k.matches('^[a-z][a-z0-9]{0,31}$') && !(k in ['username', 'password', 'id']))",message="a key of choices must be a lower-case letter and up to 31 more lower-case letters and digits, other than username, password and id",messageExpression="'the key %s of choices must be a lower-case letter and up to 31 more lower-case letters and digits, other than username, password and id'.format([self.choices.filter(k, !(k.matches('^[a-z][a-z0-9]{0,31}$') && !(k in ['username', 'password', 'id'])))[0]])",fieldPath=".choices"
// +kubebuilder:validation:XValidation:rule="!has(self.choices) || self.choices.all(k, !(k.matches('^[a-z][a-z0-9]{0,31}$') && !(k in ['username', 'password', 'id'])) || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).contains('{' + k + '}') || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).contains('{' + k + ':upper}'))",message="choices has a key that neither username nor password uses",messageExpression="'choices has the key %s, which neither username nor password uses'.format([self.choices.filter(k, !(!(k.matches('^[a-z][a-z0-9]{0,31}$') && !(k in ['username', 'password', 'id'])) || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).contains('{' + k + '}') || ((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).contains('{' + k + ':upper}')))[0]])",fieldPath=".choices"
// +kubebuilder:validation:XValidation:rule="!has(self.choices) || self.choices.all(k, size(self.choices[k]) == 0 || self.choices[k][0] != '*' || !((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).findAll('[[][^]]*[]]|[{][^}]*[}]').exists(p, p in ['{' + k + '}', '{' + k + ':upper}']))",message="a placeholder outside brackets needs a default: put it in brackets, or list a value before * in choices",messageExpression="'{%s} is outside brackets and needs a default: put it in brackets, or list a value before * in choices'.format([self.choices.filter(k, !(size(self.choices[k]) == 0 || self.choices[k][0] != '*' || !((has(self.username) ? self.username : ' ') + ' ' + (has(self.password) ? self.password : ' ')).findAll('[[][^]]*[]]|[{][^}]*[}]').exists(p, p in ['{' + k + '}', '{' + k + ':upper}'])))[0]])",fieldPath=".choices"
type Rotating struct {
	// username is the template of the user name, such as "{username}[-cc-{country}]-sessid-{id}". {username} is the Secret's value, {id}
	// the ID of the exit, and any other placeholder a key of choices, whose value comes from the client's selector. {country:upper} gives
	// capitals. A part in brackets is left out if one of its values is missing. Defaults to "{username}".
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="self.matches('^[ -~]*$')",message="username must have only printable ASCII characters"
	// +kubebuilder:validation:XValidation:rule="self.matches('^([^][{}]|[{][^][{}]*[}]|[[]([^][{}]|[{][^][{}]*[}])*[]])*$')",message="username has an unbalanced or nested bracket or brace"
	// +kubebuilder:validation:XValidation:rule="self.matches('^([^:{]|[{][^}]*([}]|$))*$')",message="username must not have a colon outside a placeholder, because a colon ends the user name in Basic authentication"
	// +optional
	Username string `json:"username,omitempty"`
	// password is the template of the password. It can also have {password}. Defaults to "{password}".
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="self.matches('^[ -~]*$')",message="password must have only printable ASCII characters"
	// +kubebuilder:validation:XValidation:rule="self.matches('^([^][{}]|[{][^][{}]*[}]|[[]([^][{}]|[{][^][{}]*[}])*[]])*$')",message="password has an unbalanced or nested bracket or brace"
	// +optional
	Password string `json:"password,omitempty"`
	// id is the form of {id}. Defaults to 8 digits.
	// +optional
	ID *RotatingID `json:"id,omitempty"`
	// ports takes the place of {id} for a vendor that has one port for each exit.
	// +optional
	Ports *PortRange `json:"ports,omitempty"`
	// maxAge is how long the vendor keeps the exit of an ID. An older ID is replaced. Defaults to 10m.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('10s') && duration(self) <= duration('168h'))",message="maxAge must be between 10s and 168h"
	// +optional
	MaxAge *Duration `json:"maxAge,omitempty"`
	// choices are further selectors that the Proxy satisfies, with the values that it admits for each. "*" admits any value of letters and
	// digits. Outside brackets, a placeholder that the client has not selected gets the first value. A key is a lower-case word that a
	// template uses and that is not an attribute.
	// +kubebuilder:validation:MaxProperties=8
	// +optional
	Choices map[string]ChoiceValues `json:"choices,omitempty"`
	// errors give a meaning to the vendor's own responses. The first match decides.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Errors []VendorError `json:"errors,omitempty"`
	// freeErrors exempts the responses that match errors from price.perRequest. A timeout is never free.
	// +optional
	FreeErrors bool `json:"freeErrors,omitempty"`
	// responseTimeout bounds each try with price.perRequest, and should outlast the vendor's own retries. Defaults to 210s.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('10m'))",message="responseTimeout must be between 1s and 10m"
	// +optional
	ResponseTimeout *Duration `json:"responseTimeout,omitempty"`

	// headers are added to each inspected or plain HTTP request through this proxy, and replace the client's fields of the same names.
	// They are for a vendor that ends TLS and removes them, because the site gets them otherwise. Do not put secrets into them.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Headers []VendorHeader `json:"headers,omitempty"`
}

// VendorHeader is a header field with an instruction for a vendor.
type VendorHeader struct {
	// name is the field's name, such as Zyte-Geolocation.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="name must be the name of a header field, without a colon"
	// +kubebuilder:validation:XValidation:rule="!self.matches('^(?i)(host|content-length|transfer-encoding|connection|keep-alive|te|trailer|upgrade|expect|cookie|authorization|proxy-.*)$')",message="name must not be a field that routes, frames or authenticates the request, such as Host, Content-Length or Cookie"
	// +required
	Name string `json:"name"`
	// value is the field's value.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^[!-~]([ -~]*[!-~])?$')",message="value must be printable ASCII characters, without a space at either end"
	// +required
	Value string `json:"value"`
}

// ChoiceValues are the values that a client may select for one key.
// +listType=atomic
// +kubebuilder:validation:MinItems=1
// +kubebuilder:validation:MaxItems=256
// +kubebuilder:validation:items:MaxLength=63
// +kubebuilder:validation:items:Pattern=`^([*]|([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$`
type ChoiceValues []string

// Alphabet is the set of characters of an ID.
// +kubebuilder:validation:Enum=Digits;Alphanumeric
type Alphabet string

const (
	// AlphabetDigits gives IDs without a leading zero.
	AlphabetDigits Alphabet = "Digits"
	// AlphabetAlphanumeric gives IDs of digits and lower-case letters.
	AlphabetAlphanumeric Alphabet = "Alphanumeric"
)

// RotatingID is the form of the IDs that select exits.
type RotatingID struct {
	// length is the number of characters. Defaults to 8.
	// +kubebuilder:validation:Minimum=4
	// +kubebuilder:validation:Maximum=12
	// +optional
	Length *int32 `json:"length,omitempty"`
	// alphabet is Digits (without a leading zero) or Alphanumeric (digits and lower-case letters). Defaults to Digits.
	// +optional
	Alphabet Alphabet `json:"alphabet,omitempty"`
}

// PortRange includes both of its ends.
// +kubebuilder:validation:XValidation:rule="self.from < self.to",message="to must be greater than from",fieldPath=".to"
type PortRange struct {
	// from is the first port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +required
	From int32 `json:"from"`
	// to is the last port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +required
	To int32 `json:"to"`
}

// Meaning is what a response of a vendor means.
// +kubebuilder:validation:Enum=Exhausted;NoExit;SiteProhibited;AccountLimited;SiteLimited;RequestRefused
type Meaning string

const (
	// MeaningExhausted makes the Proxy unavailable until a probe succeeds.
	MeaningExhausted Meaning = "Exhausted"
	// MeaningNoExit has another ID tried.
	MeaningNoExit Meaning = "NoExit"
	// MeaningSiteProhibited blocks the Proxy's group for the site.
	MeaningSiteProhibited Meaning = "SiteProhibited"
	// MeaningAccountLimited makes all requests through the Proxy wait.
	MeaningAccountLimited Meaning = "AccountLimited"
	// MeaningSiteLimited makes the requests through the Proxy for that host wait.
	MeaningSiteLimited Meaning = "SiteLimited"
	// MeaningRequestRefused has one request sent through another Proxy.
	MeaningRequestRefused Meaning = "RequestRefused"
)

// VendorError gives a meaning to the responses of a vendor that it matches.
type VendorError struct {
	// match selects responses. All of its conditions must hold.
	// +required
	Match VendorMatch `json:"match"`
	// meaning is Exhausted (the account has no traffic left, or is suspended), NoExit (another ID may work), SiteProhibited (the vendor
	// does not allow the site), RequestRefused (it does not allow this one request), AccountLimited or SiteLimited (its own rate limits).
	// +required
	Meaning Meaning `json:"meaning"`
}

// VendorMatch selects error responses of a vendor. The response to a plain HTTP request can also be the site's, so a match with only
// status applies to it only for 402 and 407.
// +kubebuilder:validation:MinProperties=1
type VendorMatch struct {
	// status lists status codes from 400 to 599, of which the response must have one.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=400
	// +kubebuilder:validation:items:Maximum=599
	// +optional
	Status []int32 `json:"status,omitempty"`
	// header is a header field that the response must have.
	// +optional
	Header *HeaderMatch `json:"header,omitempty"`
	// reasonContains is a text that must follow the status code in the status line, in any case.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +optional
	ReasonContains string `json:"reasonContains,omitempty"`
	// bodyContains is a text that the first 64 KiB of the decompressed body must contain. Case matters.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +optional
	BodyContains string `json:"bodyContains,omitempty"`
}
