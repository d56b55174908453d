#!/usr/bin/env bash
# Lets a fresh clone use what another clone with the same content has compiled. Cargo compares only modification times.
#
#   source-times.sh save      after a build: records the content and the times of all files
#   source-times.sh restore   before a build: restores the times, if the content is the same and nothing was built since
#
# Restore only in a clone that nobody edits: cargo keeps watching the other clone's copy of files outside a package.
set -euo pipefail

target=${CARGO_TARGET_DIR:?}
record=$target/source-times

files() { git ls-files -z --cached --others --exclude-standard | LC_ALL=C sort -zu; }
content() { files | xargs -0 sha256sum | sha256sum; }

case ${1:-} in
  save)
    # Outside Git, or with a deleted file that is not committed yet, nothing is saved.
    { content && files | xargs -0 stat -c '%.9Y %n'; } >"$record" 2>/dev/null || rm -f "$record"
    ;;
  restore)
    if [ ! -f "$record" ] || [ "$(head -n 1 "$record")" != "$(content)" ] ||
      [ -n "$(find "$target/release/.fingerprint" -newer "$record" -print -quit)" ]; then
      echo 'The build cache is from other sources, so the crates of this repository are compiled again.'
      exit
    fi
    tail -n +2 "$record" | while read -r time path; do touch -d "@$time" -- "$path"; done
    # Otherwise setup.sh would mark all sources as changed.
    printf %s "$PWD" >"$target/last-checkout"
    ;;
  *)
    echo 'usage: source-times.sh save|restore' >&2
    exit 2
    ;;
esac
