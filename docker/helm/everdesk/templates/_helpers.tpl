{{- define "everdesk.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "everdesk.selector" -}}
app.kubernetes.io/name: everdesk
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "everdesk.labels" -}}
{{ include "everdesk.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "everdesk.peers" -}}
{{ include "everdesk.name" . }}-peers
{{- end }}

{{/* Differs from the nodes' selector, so that the Services and the PodDisruptionBudget ignore the Job's pod. */}}
{{- define "everdesk.scheduleSelector" -}}
app.kubernetes.io/name: everdesk-backup-schedule
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "everdesk.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "everdesk.podSecurity" -}}
runAsNonRoot: true
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
fsGroupChangePolicy: OnRootMismatch
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{- define "everdesk.containerSecurity" -}}
readOnlyRootFilesystem: true
allowPrivilegeEscalation: false
capabilities:
  drop: [ALL]
{{- end }}

{{/* The arguments of `everdesk backup restore` that follow the location. Takes the `restore` values. */}}
{{- define "everdesk.restoreArgs" -}}
{{- $copy := eq (toString .copy) "false" | ternary "--copy=false" "--copy" -}}
{{- concat (list .id $copy) (.extraArgs | default list) | compact | join " " -}}
{{- end }}

{{- define "everdesk.tokenSecret" -}}
{{ default (printf "%s-admin-token" (include "everdesk.name" .)) .Values.adminToken.existingSecret }}
{{- end }}

{{/* The hosts that a new pod asks for a join token. Limited to three, so that scaling does not restart every pod. */}}
{{- define "everdesk.nodes" -}}
{{- $hosts := list -}}
{{- range $i := until (min 3 (int .Values.replicas) | int) -}}
{{- $hosts = append $hosts (printf "%s-%d.%s.%s.svc" (include "everdesk.name" $) $i (include "everdesk.peers" $) $.Release.Namespace) -}}
{{- end -}}
{{ join " " $hosts }}
{{- end }}

{{/* The networks whose X-Forwarded-For is trusted. External traffic arrives only through the proxy, so any private address is assumed to be the proxy. */}}
{{- define "everdesk.trustedProxies" -}}
{{- $private := list "10.0.0.0/8" "172.16.0.0/12" "192.168.0.0/16" "100.64.0.0/10" "fc00::/7" -}}
{{- $isBehind := or .Values.ingress.enabled .Values.httpRoute.enabled -}}
{{- $given := false -}}
{{- range .Values.extraEnv -}}{{- if eq .name "EVERDESK_TRUSTED_PROXY" -}}{{- $given = true -}}{{- end -}}{{- end -}}
{{- if not $given -}}
{{- join "," (.Values.trustedProxies | default (ternary $private list $isBehind)) -}}
{{- end -}}
{{- end }}
