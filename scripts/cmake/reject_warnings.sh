#!/bin/sh
# Runs a compiler command, and fails if it prints a warning.  Unlike -Werror, this does not change
# the command, so builds with and without WALRUS_WERROR share their objects in the compiler cache.
messages=$("$@" 2>&1)
status=$?
[ -z "$messages" ] || printf '%s\n' "$messages" >&2
case $messages in
    *' [-W'*) exit 1 ;;
esac
exit $status
