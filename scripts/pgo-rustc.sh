#!/bin/sh
# Cargo calls rustc through this for the crates of the workspace while scripts/pgo.sh builds. It adds the flag of the current step.
# Only crates that use `proto` get it, because only these are built again when it changes: see proto/src/lib.rs.
case " $* " in
  *" --crate-name proto "* | *" --extern proto="*) exec "$@" "$EVERDESK_PGO_FLAG" ;;
  *) exec "$@" ;;
esac
