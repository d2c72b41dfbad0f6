#!/bin/sh
# This stand-in for gcloud knows only the commands of the guide. A binding needs an account and a
# role that were created before.
set -eu
config=$HOME/.config/gcloud
mkdir -p "$config"

fail() {
  echo "gcloud: $*" >&2
  exit 1
}

case "$*" in
'auth application-default login')
  printf %s "sentinel-$$" >"$HOME/google-session"
  printf '{"type": "authorized_user", "client_id": "a", "client_secret": "b", "refresh_token": "%s", "token_uri": "%s/token"}' \
    "sentinel-$$" "$CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE" >"$config/application_default_credentials.json"
  ;;
'auth application-default revoke')
  rm -f "$HOME/google-session" "$config/application_default_credentials.json"
  ;;
'iam service-accounts create '*' --project='*)
  echo "--member=serviceAccount:$4@${5#*=}.iam.gserviceaccount.com" >>"$config/created"
  ;;
'iam roles create '*' --project='*' --file='*)
  grep -q includedPermissions "${6#*=}" || fail "$6 describes no role"
  echo "--role=projects/${5#*=}/roles/$4" >>"$config/created"
  ;;
'projects add-iam-policy-binding '*)
  for flag in "$4" "$5"; do
    grep -qxFe "$flag" "$config/created" || fail "$flag does not exist"
  done
  ;;
*) fail "the stand-in does not know the command: $*" ;;
esac
