apiVersion: v2
name: gatehouse
description: An etcd-compatible cluster with mutual TLS and users, and an optional proxy on each node
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.27.0-0"
