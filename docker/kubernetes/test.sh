#!/usr/bin/env bash
# Runs scenario.py on a private Kubernetes: `make k8s-test`.
#
#     docker/kubernetes/test.sh RELEASE_COMMIT RELEASE_BINARY BINARY
#
# Needs root. The tools, and the logs of the last run, are in the build cache.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -eq 3 ] || { echo "usage: $0 RELEASE_COMMIT RELEASE_BINARY BINARY" >&2; exit 2; }

# Install first, because the cluster has no network.
scripts/seaweedfs.sh --install
exec docker/kubernetes/isolate.sh docker/kubernetes/cluster.sh scripts/seaweedfs.sh python3 -B -u docker/kubernetes/scenario.py "$@"
