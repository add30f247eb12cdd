apiVersion: v2
name: troupe
description: A Raft-replicated, Redis-compatible key-value store
type: application
version: 0.8.0-dev
appVersion: "0.8.0-dev"
kubeVersion: ">=1.25.0-0"
