#!/usr/bin/env bash
# Runs a command beside a Kubernetes cluster of one machine, with a real kubelet, containerd and DNS:
#
#     docker/kubernetes/isolate.sh docker/kubernetes/cluster.sh COMMAND...
#
# `kubectl` and `helm` find the cluster in KUBECONFIG. There is no kube-proxy, so connect to the pods' own addresses.
set -euo pipefail

state=${KUBERNETES_STATE:?run this through isolate.sh}
here=$(dirname "$(realpath "$0")")
ip=10.88.0.1
volume_count=20

export KUBECONFIG=$state/kubeconfig KUBECACHEDIR=$state/kubectl
export HELM_CACHE_HOME=$state/helm HELM_CONFIG_HOME=$state/helm HELM_DATA_HOME=$state/helm

# The process ends with the PID namespace.
start() { "$@" >"$state/logs/$1.log" 2>&1 & }

# wait_for PROGRAM COMMAND...: repeats the command until it succeeds, or shows the program's log.
wait_for() {
  local deadline=$((SECONDS + 300))
  until "${@:2}" >/dev/null 2>&1; do
    if [ "$SECONDS" -ge "$deadline" ]; then
      tail -n 20 "$state/logs/$1.log" >&2
      echo "kubernetes: $1 did not start" >&2
      exit 1
    fi
    sleep 1
  done
}

create_pod_network() {
  # Without a fixed MAC address, a bridge changes its address as pods come and go.
  ip link add cni0 address 02:00:00:00:00:01 type bridge
  ip address add "$ip/24" dev cni0
  ip link set cni0 up
  mkdir "$state/cni"
  cat >"$state/cni/pods.conflist" <<JSON
{
  "cniVersion": "1.0.0",
  "name": "pods",
  "plugins": [{
    "type": "bridge",
    "bridge": "cni0",
    "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "rangeStart": "10.88.0.10"}
  }]
}
JSON
}

start_control_plane() {
  local token key=$state/service-accounts.key
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >"$state/tokens.csv"
  openssl genrsa -out "$key" 2048 2>/dev/null

  # /run is in memory, so etcd does not compete with the nodes for the disk.
  start etcd --data-dir /run/etcd
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 \
    --bind-address "$ip" --advertise-address "$ip" --cert-dir "$state/certificates" \
    --token-auth-file "$state/tokens.csv" --authorization-mode RBAC \
    --service-account-issuer test --service-account-key-file "$key" --service-account-signing-key-file "$key" \
    --service-cluster-ip-range 10.89.0.0/24 --kubelet-preferred-address-types InternalIP
  {
    kubectl config set-cluster test --server "https://$ip:6443" --certificate-authority "$state/certificates/apiserver.crt"
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context test --cluster test --user admin
    kubectl config use-context test
  } >/dev/null
  wait_for kube-apiserver kubectl get --raw /readyz

  start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --service-account-private-key-file "$key" --flex-volume-plugin-dir "$state/plugins"
  start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

start_dns() {
  # Names are cached for 30 seconds, as in a cluster from kubeadm.
  cat >"$state/Corefile" <<CONFIG
.:53 {
  bind $ip
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
    ttl 30
  }
  cache 30
}
CONFIG
  start coredns -conf "$state/Corefile"
}

start_containerd() {
  # In rootless mode, runc tolerates the read-only cgroups.
  printf '%s\n' '#!/bin/sh' 'exec runc --rootless=true "$@"' >"$state/runc"
  chmod +x "$state/runc"
  cat >"$state/containerd.toml" <<CONFIG
version = 2
# These would create /opt/containerd and load a kernel module.
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_apparmor = true
disable_cgroup = true
restrict_oom_score_adj = true

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "$KUBERNETES_DEBIAN/usr/lib/cni"
conf_dir = "$state/cni"

[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { BinaryName = "$state/runc" }
CONFIG
  start containerd --config "$state/containerd.toml"
  wait_for containerd ctr version
  "$here/image.sh" pause localhost/pause:1
}

start_kubelet() {
  cat >"$state/kubelet.yaml" <<CONFIG
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# Only this network namespace can reach the kubelet.
authentication:
  anonymous: {enabled: true}
  webhook: {enabled: false}
authorization: {mode: AlwaysAllow}
clusterDNS: [$ip]
clusterDomain: cluster.local
resolvConf: ""
# Leave the machine's resources alone.
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
volumePluginDir: $state/plugins
# A nearly full disk must not evict pods, or delete images that cannot be pulled again.
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
CONFIG
  start kubelet --kubeconfig "$KUBECONFIG" --config "$state/kubelet.yaml" --node-ip "$ip"
  wait_for kubelet kubectl wait node/machine --for condition=Ready --timeout 1s
}

# Each volume is a directory, and is used once. The class accepts a larger size for a claim, but nothing is resized.
print_storage() {
  local number
  cat <<YAML
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/no-provisioner
allowVolumeExpansion: true
YAML
  for number in $(seq "$volume_count"); do
    # A new ext4 file system has this directory.
    mkdir -p "$state/volumes/$number/lost+found"
    cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  storageClassName: local
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: $state/volumes/$number}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [machine]}]
YAML
  done
}

create_pod_network
start_control_plane
start_dns
start_containerd
start_kubelet
print_storage | kubectl create --filename - >/dev/null

# Pods cannot reach the machine's loopback address, so scripts/seaweedfs.sh must listen on the bridge.
SEAWEEDFS_IP=$ip "$@"
