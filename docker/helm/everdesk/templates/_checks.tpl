{{/* Checks that stop an installation or an upgrade before it changes anything. */}}

{{- define "everdesk.checkRestore" -}}
{{- if and (.Values.restore).from (eq .Values.founding.mode "never") -}}
{{- fail "restore.from needs founding.mode=first. If the restore has finished, remove restore.from" -}}
{{- end -}}
{{- end }}

{{/* Kubernetes refuses to change a StatefulSet's volume size, with an error that names neither the size nor a solution. */}}
{{- define "everdesk.checkVolumeSize" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "everdesk.name" .) -}}
{{- $current := (first .spec.volumeClaimTemplates).spec.resources.requests.storage -}}
{{- $wanted := $.Values.persistence.size -}}
{{- if ne (include "everdesk.kib" $current) (include "everdesk.kib" $wanted) -}}
{{- fail (printf "persistence.size is %s, but the StatefulSet has %s: follow \"Grow the volumes\" in docs/operate/kubernetes.md" $wanted $current) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Converts a size such as 20Gi to KiB, because Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "everdesk.kib" -}}
{{- $units := dict "Ki" 1 "Mi" 1024 "Gi" 1048576 "Ti" 1073741824 "Pi" 1099511627776 -}}
{{- mul (regexFind "^[0-9]+" . | atoi) (get $units (regexFind "[A-Z]i$" .)) -}}
{{- end }}
