#!/bin/sh
# Cargo calls rustc through this while scripts/pgo.sh builds. It adds the flag of the current step to all that becomes part of the binary.
# Build scripts and macros have no --target.
case " $* " in
  *" --target "*) exec "$@" "$EVERDESK_PGO_FLAG" ;;
  *) exec "$@" ;;
esac
