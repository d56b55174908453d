#!/usr/bin/env bash
# Runs a command where a kubelet cannot affect the machine, with Kubernetes' programs in PATH:
#
#     docker/kubernetes/isolate.sh COMMAND...
#
# The command has its own network, mount, PID, IPC and UTS namespaces, and no route out. KUBERNETES_STATE is its empty
# working directory. All of its processes end with it, or after KUBERNETES_MINUTES (default: 60).
set -euo pipefail

home="${EVERDESK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/everdesk}/kubernetes-1.34"
state=$home/state

fail() { echo "kubernetes: $*" >&2; exit 2; }

run_outside() {
  [ "$(id -u)" -eq 0 ] || fail "run this as root"
  mkdir -p "$home"
  exec 9>"$home/lock"
  flock --nonblock 9 || fail "another cluster is running in $state"
  "$(dirname "$0")/install.sh" "$home"
  rm -rf "$state"
  mkdir -p "$state/logs"

  # When unshare is killed, the kernel kills every process in the PID namespace.
  timeout --foreground --verbose --kill-after 1 "${KUBERNETES_MINUTES:-60}m" \
    unshare --net --mount --pid --ipc --uts --fork --kill-child --mount-proc "$0" --inside "$@" <&0 &
  namespaces=$!
  trap clean_up EXIT
  wait "$namespaces"
}

clean_up() {
  kill "$namespaces" 2>/dev/null || true
  wait "$namespaces" 2>/dev/null || true
  find "$state" -mindepth 1 -maxdepth 1 ! -name logs -exec rm -rf {} +
}

# The kubelet and containerd write to fixed paths.
replace_system_directories() {
  mkdir "$state/lib" "$state/tmp"
  mount --types tmpfs none /run
  mount --bind "$state/lib" /var/lib
  mount --bind "$state/logs" /var/log
}

# The kubelet changes these kernel settings, which no namespace covers. It gets plain files instead.
replace_kernel_settings() {
  local setting copy
  mkdir "$state/sysctl"
  for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    copy=$state/sysctl/$(basename "$setting")
    cat "/proc/sys/$setting" >"$copy"
    mount --bind "$copy" "/proc/sys/$setting"
  done
}

# Containers then cannot leave the caller's cgroups. In return, the pods' CPU and memory limits have no effect.
make_cgroups_read_only() {
  local cgroup
  findmnt --raw --noheadings --output TARGET --types cgroup,cgroup2 | while read -r cgroup; do
    mount --options remount,bind,ro "$cgroup"
  done
}

run_inside() {
  [ $$ -eq 1 ] || fail "--inside is only for this script's own namespaces"
  replace_system_directories
  replace_kernel_settings
  make_cgroups_read_only
  # The kubelet requires shared mounts. unshare has already disconnected them from the machine's.
  mount --make-rshared /
  hostname machine
  ip link set lo up

  unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
  export KUBERNETES_STATE=$state KUBERNETES_DEBIAN=$home/debian TMPDIR=$state/tmp
  export PATH=$home/conda/bin:$home/debian/usr/bin:$home/debian/usr/sbin:$PATH
  # No `exec`: this shell is PID 1, and reaps the containers' orphans.
  "$@" || exit
}

if [ "${1:-}" = --inside ]; then
  shift
  run_inside "$@"
else
  run_outside "$@"
fi
