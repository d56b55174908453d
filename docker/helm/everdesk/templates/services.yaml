apiVersion: v1
kind: Service
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
    everdesk.io/service: clients
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "everdesk.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: {{ .Values.service.port }}, targetPort: clients}
---
# Gives each pod a DNS name even before it is ready, because nodes must reach each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "everdesk.peers" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "everdesk.selector" . | nindent 4 }}
  ports:
    - {name: peers, port: 7080, targetPort: peers}
    - {name: admin, port: 9080, targetPort: admin}
