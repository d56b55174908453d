{{- /*
The cluster stores and runs the schedule, and this Job only sets it. It is not a hook, because it may wait long after Helm
has returned: the cluster refuses a schedule until a restored copy is promoted.
*/ -}}

{{- define "everdesk.schedulePod" -}}
{{- $every := .Values.backup.every | default "24h" -}}
{{- $units := dict "s" 1 "m" 60 "h" 3600 "d" 86400 -}}
{{- $seconds := mul (regexFind "^[0-9]+" $every | atoi) (get $units (regexFind "[a-z]$" $every)) -}}
{{- if or (lt $seconds 60) (gt $seconds 2678400) }}{{ fail "backup.every must be 1m to 31d" }}{{ end -}}
metadata:
  labels: {{- include "everdesk.scheduleSelector" . | nindent 4 }}
spec:
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- include "everdesk.podSecurity" . | nindent 4 }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: schedule
      image: {{ include "everdesk.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      securityContext: {{- include "everdesk.containerSecurity" . | nindent 8 }}
      env:
        - {name: ADMIN, value: "http://{{ include "everdesk.peers" . }}.{{ .Release.Namespace }}.svc:9080"}
        - {name: LOCATION, value: {{ .Values.backup.location | quote }}}
        - {name: EVERY_S, value: {{ $seconds | quote }}}
        - {name: KEEP, value: {{ .Values.backup.keep | default 7 | quote }}}
      command:
        - sh
        - -c
        - |
          run() { EVERDESK_API_TOKEN=$(cat /run/everdesk/token) everdesk "$@" --admin "$ADMIN"; }
          # Setting an unchanged schedule would start a backup, and prune the oldest one early.
          set_schedule() {
            current=$(run admin backups schedule --json) || return 1
            case $current in
              *"{\"location\":\"$LOCATION\",\"every_s\":$EVERY_S,\"keep\":$KEEP}"*) echo "The schedule is unchanged." ;;
              *) run backup schedule "$LOCATION" --every "${EVERY_S}s" --keep "$KEEP" ;;
            esac
          }
          until set_schedule; do sleep 30; done
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 256Mi}
      volumeMounts:
        - {name: admin-token, mountPath: /run/everdesk, readOnly: true}
  volumes:
    - name: admin-token
      secret:
        secretName: {{ include "everdesk.tokenSecret" . }}
        defaultMode: 0440
{{- end }}

{{- if (.Values.backup).location }}
{{- $pod := include "everdesk.schedulePod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's pod cannot be changed, so other values create another Job.
  name: {{ include "everdesk.name" . }}-schedule-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "everdesk.scheduleSelector" . | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
