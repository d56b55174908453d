{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "everdesk.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {protocol: TCP, port: 8080}
    - from:
        - podSelector:
            matchLabels: {{- include "everdesk.selector" . | nindent 14 }}
      ports:
        - {protocol: TCP, port: 7080}
        - {protocol: TCP, port: 9080}
    {{- if (.Values.backup).location }}
    - from:
        - podSelector:
            matchLabels: {{- include "everdesk.scheduleSelector" . | nindent 14 }}
      ports:
        - {protocol: TCP, port: 9080}
    {{- end }}
{{- end }}
