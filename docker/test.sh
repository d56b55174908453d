#!/usr/bin/env bash
# Tests the image, the Compose files, the alert rules and the dashboard with a real Docker daemon:
#     docker/test.sh              the image's last two stages, with the binary of `make build`
#     docker/test.sh --compile    all stages: compiles in the container, from vendored sources (half an hour on two cores)
#
# Needs root. Installs Debian's docker.io, docker-compose, debootstrap, curl and jq if they are missing.
# Pulls no images: debootstrap builds the Debian base image under the name that the Dockerfile uses. If no daemon is running,
# starts a temporary one in the cache directory. Prints each check and `N passed, N failed`.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ ! -x "${EVERDESK_BIN:-}" ]; then exec make docker-test ARGS="$*"; fi # builds the binary and reruns this script
compile=
[ "${1:-}" != --compile ] || compile=yes
cache=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}
mkdir -p "$cache"
work=$(mktemp -d "$cache/docker-test.XXXXXX")
debian_image=debian:bookworm-slim
image=everdesk:test
image_bytes_max=$((150 * 1000 * 1000))
engine_pid=
made_images=()
jobs_of_test=()
passed=0

export DOCKER_BUILDKIT=0 COMPOSE_DOCKER_CLI_BUILD=0 COMPOSE_INTERACTIVE_NO_CLI=1
export EVERDESK_IMAGE=$image PROMETHEUS_IMAGE=prometheus:everdesk-test COMPOSE_PROJECT_NAME=everdesktest

say() { printf 'docker-test: %s\n' "$*" >&2; }
fail() {
  say "FAILED: $*"
  for n in 1 2 3; do docker logs --tail 8 "${COMPOSE_PROJECT_NAME}_everdesk-${n}_1" 2>&1 | sed "s/^/  node $n: /" >&2 || true; done
  printf '%s passed, 1 failed\n' "$passed"
  exit 1
}
ok() { passed=$((passed + 1)); say "ok: $*"; }

compose() { docker-compose -f docker/docker-compose.yml -f docker/docker-compose.monitoring.yml "$@" 2>>"$work/compose.log"; }
container() { compose ps -q "everdesk-$1"; }
in_node() { docker exec -i "$(container "$1")" everdesk "${@:2}"; }

clean_up() {
  local job image
  for job in "${jobs_of_test[@]}"; do kill "$job" 2>/dev/null || true; done
  if docker info >/dev/null 2>&1; then
    compose down --volumes --timeout 15 || true
    for image in "${made_images[@]}"; do docker rmi --force "$image" >/dev/null 2>&1 || true; done
  fi
  if [ -n "$engine_pid" ]; then
    kill "$engine_pid" 2>/dev/null || true
    tail --pid="$engine_pid" -f /dev/null 2>/dev/null || true
  fi
  rm -rf "$work" 2>/dev/null || { sleep 2; rm -rf "$work"; }
}
trap clean_up EXIT

# until_true SECONDS WHAT COMMAND...: repeats the command until it succeeds, and fails after SECONDS.
until_true() {
  local deadline=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "timed out waiting for: $what"
    sleep 0.3
  done
}

free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

# --- prerequisites ---------------------------------------------------------------------------------------------------

install_tools() {
  local missing=()
  command -v dockerd >/dev/null || missing+=(docker.io)
  command -v docker-compose >/dev/null || missing+=(docker-compose)
  command -v debootstrap >/dev/null || missing+=(debootstrap)
  command -v curl >/dev/null || missing+=(curl)
  command -v jq >/dev/null || missing+=(jq)
  [ ${#missing[@]} -gt 0 ] || return 0
  [ "$(id -u)" -eq 0 ] || fail "run this as root, or install ${missing[*]}"
  say "installing ${missing[*]}"
  DEBIAN_FRONTEND=noninteractive apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" iptables ca-certificates >/dev/null
}

start_engine() {
  if docker info >/dev/null 2>&1; then return 0; fi
  say "starting a temporary Docker daemon"
  export DOCKER_HOST=unix://$work/docker.sock
  dockerd --data-root "$work/data" --exec-root "$work/exec" --pidfile "$work/dockerd.pid" --host "$DOCKER_HOST" \
    >"$work/dockerd.log" 2>&1 &
  engine_pid=$!
  local deadline=$((SECONDS + 60))
  until docker info >/dev/null 2>&1; do
    kill -0 "$engine_pid" 2>/dev/null && [ $SECONDS -lt $deadline ] || { tail -n 5 "$work/dockerd.log" >&2; fail "the Docker daemon did not start"; }
    sleep 0.3
  done
}

make_base_image() {
  docker image inspect "$debian_image" >/dev/null 2>&1 && return 0
  say "building $debian_image with debootstrap"
  debootstrap --variant=minbase --include=ca-certificates bookworm "$work/debian" >"$work/debootstrap.log" 2>&1 \
    || { tail -n 5 "$work/debootstrap.log" >&2; fail "debootstrap"; }
  # Use the host's package sources, including updates, in the container.
  cp /etc/apt/sources.list.d/debian.sources "$work/debian/etc/apt/sources.list.d/" 2>/dev/null && : >"$work/debian/etc/apt/sources.list"
  tar -C "$work/debian" -c . | docker import - "$debian_image" >/dev/null
  made_images+=("$debian_image")
  rm -rf "$work/debian"
}

# --- the image -------------------------------------------------------------------------------------------------------

# The last two stages, with the host's binary in place of the stage that compiles.
build_with_host_binary() {
  mkdir -p "$work/binary"
  strip --strip-debug --wildcard -N 'GCC_except_table*' -N 'anon.*' -o "$work/binary/everdesk" "$EVERDESK_BIN"
  bash docker/copy-libraries.sh "$EVERDESK_BIN" "$work/binary/libraries"
  # A release binary has no libraries, and Docker's legacy builder fails after a COPY that changes nothing.
  touch "$work/binary/libraries/.keep"
  printf 'FROM scratch\nCOPY everdesk /everdesk\nCOPY libraries /libraries\n' | docker build --quiet -t everdesk-binary -f - "$work/binary" >/dev/null
  made_images+=(everdesk-binary)
  { grep '^ARG ' docker/Dockerfile; awk '/^FROM .* AS assemble$/ { on = 1 } on' docker/Dockerfile; } \
    | sed 's|^COPY --from=build |COPY --from=everdesk-binary /libraries/ /\nCOPY --from=everdesk-binary |' >"$work/Dockerfile"
  docker build --file "$work/Dockerfile" --tag "$image" . >"$work/build.log" 2>&1 || { tail -n 20 "$work/build.log" >&2; fail "docker build"; }
}

# All stages. The host's toolchain replaces the Rust image, so that nothing is pulled.
build_all_stages() {
  local rust_image root=$work/rust
  rust_image=$(sed -n 's/^ARG RUST_IMAGE=//p' docker/Dockerfile)
  if ! docker image inspect "$rust_image" >/dev/null 2>&1; then
    say "building $rust_image from debootstrap, this machine's toolchain and vendored sources"
    command -v cargo-chef >/dev/null || cargo install --quiet --locked --version 0.1.78 --root "$work/chef" cargo-chef
    debootstrap --variant=minbase --include=ca-certificates,g++,clang,libclang-dev,make bookworm "$root" >"$work/debootstrap.log" 2>&1 || fail "debootstrap"
    mkdir -p "$root/usr/local/rustup/toolchains" "$root/usr/local/cargo/bin" "$root/usr/local/vendor"
    cp -aL "$(rustc --print sysroot)" "$root/usr/local/rustup/toolchains/host"
    rm -rf "$root/usr/local/rustup/toolchains/host/share"
    ln -s ../../rustup/toolchains/host/bin/{cargo,rustc} "$root/usr/local/cargo/bin/"
    cp "$(PATH=$work/chef/bin:$PATH command -v cargo-chef)" "$root/usr/local/cargo/bin/"
    cargo vendor --locked --quiet "$root/usr/local/vendor" >/dev/null
    printf '[source.crates-io]\nreplace-with = "vendored"\n[source.vendored]\ndirectory = "/usr/local/vendor"\n' >"$root/usr/local/cargo/config.toml"
    tar -C "$root" -c . | docker import --change 'ENV PATH=/usr/local/cargo/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin CARGO_HOME=/usr/local/cargo' - "$rust_image" >/dev/null
    made_images+=("$rust_image")
    rm -rf "$root"
  fi
  say "compiling in the container"
  docker build --file docker/Dockerfile --tag "$image" . >"$work/build.log" 2>&1 || { tail -n 20 "$work/build.log" >&2; fail "docker build"; }
}

check_image() {
  local bytes
  bytes=$(docker image inspect --format '{{.Size}}' "$image")
  [ "$bytes" -lt "$image_bytes_max" ] || fail "the image has $bytes bytes, more than $image_bytes_max"
  ok "the image has $((bytes / 1000 / 1000)) MB"
  [ "$(docker image inspect --format '{{.Config.User}}' "$image")" = 10001:10001 ] || fail "the image runs as another user"
  docker run --rm --read-only "$image" --version | grep -q '^everdesk ' || fail "the binary does not run"
  docker run --rm --entrypoint cat "$image" /usr/share/doc/everdesk/common.LICENSE | cmp -s - node/services/src/passwords/common.LICENSE \
    || fail "the image lacks the license of the password list"
  ok "the binary runs as an unprivileged user, with a read-only root"
}

# --- three nodes -----------------------------------------------------------------------------------------------------

is_healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$(container "$1")")" = healthy ]; }
wait_healthy() { for n in "$@"; do until_true 120 "node $n is healthy" is_healthy "$n"; done; }
# Succeeds if node $1 reports at least $2 active nodes, a leader for every shard, and three voters wherever it lists replicas.
is_replicated() {
  in_node "$1" status --json | python3 -c '
import json, sys
status = json.load(sys.stdin)
nodes = [n for n in status["nodes"] if n["state"] == "active" and n["up"]]
ok = len(nodes) >= int(sys.argv[1])
for shard in status["shards"]:
    voters = [r for r in shard["replicas"] if r["voter"]]
    ok = ok and shard["leader"] is not None and (len(voters) == 3 or not shard["replicas"])
sys.exit(0 if ok else 1)' "$2"
}

start_three() {
  EVERDESK_PORT_1=$(free_port) EVERDESK_PORT_2=$(free_port) EVERDESK_PORT_3=$(free_port) PROMETHEUS_PORT=$(free_port)
  export EVERDESK_PORT_1 EVERDESK_PORT_2 EVERDESK_PORT_3 PROMETHEUS_PORT
  compose up --no-build -d everdesk-1 everdesk-2 everdesk-3 || { tail -n 20 "$work/compose.log" >&2; fail "docker-compose up"; }
  wait_healthy 1 2 3
  until_true 60 "three voters everywhere" is_replicated 1 3
  ok "docker-compose up: three healthy nodes, three voters of every shard"
  local id
  id=$(container 1)
  docker exec "$id" sh -c 'id -u' | grep -qx 10001 || fail "a node runs as root"
  if docker exec "$id" sh -c 'echo x >/usr/x' 2>/dev/null; then fail "a node's root file system is writable"; fi
  docker inspect --format '{{.HostConfig.CapDrop}}' "$id" | grep -qi all || fail "a node has capabilities"
  ok "nodes run as 10001, without capabilities, with a read-only root"
}

lines=60
# A visitor at node 1 and an agent at node 2; both know the other nodes. Node 1 is killed in mid-conversation.
chat_across() {
  local host=127.0.0.1 n
  local one=$host:$EVERDESK_PORT_1 two=$host:$EVERDESK_PORT_2 three=$host:$EVERDESK_PORT_3
  printf %s 'a long password' | in_node 3 agent add --site demo --name ann --password-stdin >/dev/null
  mkfifo "$work/visitor.in" "$work/agent.in"
  "$EVERDESK_BIN" chat --as agent --name ann --password-stdin --node "$two" --node "$three" --node "$one" <"$work/agent.in" >"$work/agent.out" 2>"$work/agent.err" &
  jobs_of_test+=($!)
  exec 8>"$work/agent.in"
  echo 'a long password' >&8
  "$EVERDESK_BIN" chat --as visitor --node "$one" --node "$two" --node "$three" <"$work/visitor.in" >"$work/visitor.out" 2>"$work/visitor.err" &
  local visitor=$!
  jobs_of_test+=("$visitor")
  exec 7>"$work/visitor.in"
  for ((n = 1; n <= lines; n++)); do
    echo "line $n" >&7
    [ "$n" -ne $((lines / 3)) ] || docker kill --signal KILL "$(container 1)" >/dev/null
    sleep 0.1
  done
  exec 7>&-
  wait "$visitor" || fail "the visitor's chat ended with an error: $(tail -n 3 "$work/visitor.err")"
  all_received() { [ "$(grep -c 'visitor: line' "$work/agent.out")" -ge "$lines" ]; }
  until_true 30 "the agent has all $lines lines" all_received
  grep -o 'visitor: line [0-9]*' "$work/agent.out" | grep -o '[0-9]*$' >"$work/received"
  seq 1 "$lines" | cmp -s - "$work/received" || fail "the agent did not get $lines lines once and in order: $(tr '\n' ' ' <"$work/received")"
  grep -q disconnected "$work/visitor.err" || fail "the visitor was not connected to the node that was killed"
  exec 8>&-
  ok "the visitor's node was killed; the agent on another node received all $lines lines once and in order"
}

import_document() {
  bash scripts/import-document.sh "http://127.0.0.1:$EVERDESK_PORT_3" docker exec -i "$(container 3)" everdesk || fail "the import of a document"
  ok "a node in a container imports a document"
}

restart_killed_node() {
  docker start "$(container 1)" >/dev/null
  wait_healthy 1
  until_true 60 "the cluster is fully replicated again" is_replicated 1 3
  ok "the killed container rejoined with the same identity"
}

stop_one() {
  local id started=$SECONDS code
  id=$(container 3)
  docker stop --time 30 "$id" >/dev/null
  code=$(docker inspect --format '{{.State.ExitCode}}' "$id")
  [ "$code" -eq 0 ] && [ $((SECONDS - started)) -le 15 ] || fail "SIGTERM: status $code after $((SECONDS - started)) s"
  docker start "$id" >/dev/null
  wait_healthy 3
  until_true 60 "the cluster is fully replicated after a stop" is_replicated 1 3
  ok "docker stop: status 0 after $((SECONDS - started)) s, including the restart"
}

# After losing its volume, the first node must join as a new node instead of creating a second cluster.
lose_first_volume() {
  compose rm --stop --force everdesk-1 >/dev/null
  docker volume rm "${COMPOSE_PROJECT_NAME}_data-1" >/dev/null
  compose up --no-build -d everdesk-1 || fail "docker-compose up after a lost volume"
  wait_healthy 1
  # The lost node is still listed as n1, beside the three running ones.
  until_true 60 "the first node has joined as a fourth node" in_node 1 admin remove n1
  docker logs "$(container 1)" 2>&1 | grep -q 'joining the cluster through' || fail "the first node did not join"
  ok "the first node lost its volume and rejoined, and its old identity was removed"
}

# --- monitoring ------------------------------------------------------------------------------------------------------

make_prometheus_image() {
  # Builds Debian's Prometheus under the image name that Compose uses. Debian has no Grafana, so only the dashboard's queries are checked.
  printf '%s\n' "FROM $debian_image" \
    'RUN apt-get update && apt-get install -y --no-install-recommends prometheus && install -d -o nobody /prometheus' \
    'USER nobody' 'ENTRYPOINT ["/usr/bin/prometheus"]' \
    | docker build --tag "$PROMETHEUS_IMAGE" - >"$work/prometheus.log" 2>&1 || { tail -n 5 "$work/prometheus.log" >&2; fail "Prometheus' image"; }
  made_images+=("$PROMETHEUS_IMAGE")
}

promtool() { docker run --rm --entrypoint promtool -v "$PWD/docker/monitoring:/m:ro" -w /m "$PROMETHEUS_IMAGE" "$@" >"$work/promtool.log" 2>&1; }

check_monitoring() {
  make_prometheus_image
  promtool check config --syntax-only prometheus.yml || fail "prometheus.yml: $(cat "$work/promtool.log")"
  promtool check rules alerts.yml || fail "alerts.yml: $(cat "$work/promtool.log")"
  promtool test rules alerts_test.yml || fail "alerts_test.yml: $(cat "$work/promtool.log")"
  ok "promtool accepts the configuration and the alert rules, and the rules fire when they should"
  compose up --no-build -d prometheus || fail "docker-compose up prometheus"
  python3 docker/monitoring/check.py "http://127.0.0.1:$PROMETHEUS_PORT" 3 || fail "the dashboard's queries"
  ok "Prometheus scrapes three nodes, every dashboard query returns data, and every rule evaluates"
}

install_tools
start_engine
make_base_image
if [ -n "$compile" ]; then build_all_stages; else build_with_host_binary; fi
check_image
start_three
import_document
chat_across
restart_killed_node
stop_one
check_monitoring
lose_first_volume
say "took $SECONDS s; $([ -n "$compile" ] && echo 'all stages were built in the container' || echo "the image's last two stages, with the host's binary")"
printf '%s passed, 0 failed\n' "$passed"
