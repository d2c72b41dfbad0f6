#!/bin/bash
# This is a second crawler, which only uses the gateway and then stays connected to the test until a
# signal ends it. It has its own session, so that signal can come only from epx.
# shellcheck disable=SC2154 # epx run sets the variable.
exec 3<>"/dev/tcp/127.0.0.1/${http_proxy##*:}"
exec cat <"/dev/tcp/127.0.0.1/$WITNESS_PORT"
