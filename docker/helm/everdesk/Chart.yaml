apiVersion: v2
name: everdesk
description: Self-hosted live chat for customer service, as a cluster of identical nodes
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
