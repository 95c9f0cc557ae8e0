#!/usr/bin/env bash
# Accounts for the blocks of the page. They need kubeadm and a control plane, so another suite runs them.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

suite='cargo xtask e2e users kubernetes'
elsewhere 'cat > members.yaml' "$suite"
elsewhere 'cat > /etc/default/ferrod' "$suite"
elsewhere 'kubeadm certs renew' 'the page says that it is not tested'
elsewhere 'kube-apiserver.yaml /etc/kubernetes/manifests/etcd.yaml' "$suite"
elsewhere 'ferroctl migrate --data-dir' "$suite"
elsewhere 'migrate --check' "$suite"
elsewhere 'cp /etc/kubernetes/manifests/etcd.yaml' "$suite"
elsewhere 'mv /etc/kubernetes/manifests/etcd.yaml' "$suite"
elsewhere 'migrate --to-etcd' "$suite"
