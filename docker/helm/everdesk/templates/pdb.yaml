# Evicting two pods would break the quorum of every shard that has a replica on both.
# A restarted or replaced pod counts as unavailable until its replicas have caught up and vote, so the next eviction waits for that.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "everdesk.selector" . | nindent 6 }}
