#!/usr/bin/env bash
# Installs Kubernetes and Helm from conda-forge, and a container runtime from Debian, into a directory: install.sh DIR
# The Debian packages are only unpacked, so the machine gets no new service.
set -euo pipefail
tools=${1:?usage: install.sh DIR}

fail() { echo "kubernetes: $*" >&2; exit 2; }

if [ ! -e "$tools/conda/.installed" ]; then
  command -v micromamba >/dev/null || fail "micromamba is required to install Kubernetes; install it and try again"
  echo "kubernetes: installing Kubernetes and Helm in $tools" >&2
  rm -rf "$tools/conda"
  micromamba create --quiet --yes --prefix "$tools/conda" --override-channels --channel conda-forge \
    kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd coredns
  touch "$tools/conda/.installed"
fi

if [ ! -e "$tools/debian/.installed" ]; then
  rm -rf "$tools/debian"
  mkdir -p "$tools/debian"
  cd "$tools/debian"
  apt-get download -qq -o APT::Sandbox::User=root containerd runc containernetworking-plugins busybox-static \
    || fail "cannot download Debian's packages; run apt-get update and try again"
  for package in *.deb; do dpkg --extract "$package" .; done
  rm -- *.deb
  touch .installed
fi
