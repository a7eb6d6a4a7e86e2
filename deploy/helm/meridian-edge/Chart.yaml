apiVersion: v2
name: meridian-edge
description: The edges (reverse proxies) of one Meridian region. They join an existing cluster with a token.
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
keywords: [reverse-proxy, cache, gslb, multi-region]
