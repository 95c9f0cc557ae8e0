apiVersion: v2
name: ferrod
description: A cluster of ferrod, a replacement for etcd, with TLS and backups
type: application
# Both are the version of the workspace; `cargo xtask package chart` compares them.
version: 0.1.1
appVersion: 0.1.1
kubeVersion: ">=1.24.0-0"
