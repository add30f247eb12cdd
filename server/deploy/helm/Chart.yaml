apiVersion: v2
name: troupe
description: A Raft-replicated, Redis-compatible key-value store
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.25.0-0"
