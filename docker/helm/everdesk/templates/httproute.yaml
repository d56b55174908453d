{{- if .Values.httpRoute.enabled }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  parentRefs: {{- required "set httpRoute.parentRefs to the Gateway that the route attaches to" .Values.httpRoute.parentRefs | toYaml | nindent 4 }}
  hostnames: [{{ .Values.httpRoute.host | quote }}]
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      {{- /* GKE rejects `timeouts`, and its own is 30 s. Source: kserve/kserve#5311, kubernetes-sigs/gateway-api#1612. */}}
      {{- if and .Values.httpRoute.requestTimeout (not .Values.httpRoute.gkeHealthCheck) }}
      timeouts:
        request: {{ .Values.httpRoute.requestTimeout | quote }}
      {{- end }}
      backendRefs:
        - name: {{ include "everdesk.name" . }}
          port: {{ .Values.service.port }}
{{- if .Values.httpRoute.gkeHealthCheck }}
---
apiVersion: networking.gke.io/v1
kind: HealthCheckPolicy
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  default:
    config:
      type: HTTP
      httpHealthCheck: {portSpecification: USE_SERVING_PORT, requestPath: /health/ready}
  targetRef:
    group: ""
    kind: Service
    name: {{ include "everdesk.name" . }}
---
apiVersion: networking.gke.io/v1
kind: GCPBackendPolicy
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  default:
    timeoutSec: 3600
  targetRef:
    group: ""
    kind: Service
    name: {{ include "everdesk.name" . }}
{{- end }}
{{- end }}
