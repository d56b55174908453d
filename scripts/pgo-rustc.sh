#!/bin/sh
# The rustc wrapper of scripts/pgo.sh. It adds the current step's flag to every crate that is linked into the binary.
# Build scripts and macros have no --target.
case " $* " in
  *" --target "*) exec "$@" "$EVERDESK_PGO_FLAG" ;;
  *) exec "$@" ;;
esac
