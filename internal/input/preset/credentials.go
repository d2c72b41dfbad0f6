package preset

// EnvCredentials is the variable with the user:pass of a vendor's account.
const EnvCredentials = "EGRESS_VENDOR_CREDENTIALS"
