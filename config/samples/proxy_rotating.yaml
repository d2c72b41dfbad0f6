apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: sample-rotating-credentials
  labels:
    # Without the label the operator cannot see the Secret.
    crawl.example.com/proxy-auth: "true"
stringData:
  username: crawler
  password: change-me
---
# A vendor's endpoint with many exits, which are chosen by an ID in the user name. See docs/guides/vendors.md.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: sample-rotating
spec:
  mode: External
  endpoint:
    host: gate.vendor.example
    port: 7777
  attributes:
    source: sample-rotating
  auth:
    secretRef:
      name: sample-rotating-credentials
  rotating:
    # The part in brackets is left out unless the client selects a country.
    username: "{username}[-cc-{country}]-sessid-{id}"
    maxAge: 10m
    choices:
      country: [de, us]
    errors:
      - match: {status: [407], header: {name: X-Error-Description, contains: traffic limit}}
        meaning: Exhausted
      - match: {status: [502]}
        meaning: NoExit
      - match: {status: [403], header: {name: X-Error-Description, contains: restricted target}}
        meaning: SiteProhibited
