{{- if not .Values.adminToken.existingSecret }}
{{- $known := lookup "v1" "Secret" .Release.Namespace (include "everdesk.tokenSecret" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "everdesk.tokenSecret" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and the cluster on them was created with this token.
    helm.sh/resource-policy: keep
type: Opaque
data:
  token: {{ if $known }}{{ $known.data.token }}{{ else }}{{ randAlphaNum 43 | b64enc }}{{ end }}
{{- end }}
