{{- /* After `helm upgrade --reuse-values` from an older chart, these values are missing. */ -}}
{{- $restore := .Values.restore | default dict -}}
{{- $keySecret := (.Values.encryption).existingSecret -}}
{{- $s3Secret := (.Values.s3).existingSecret -}}
{{- include "everdesk.checkRestore" . -}}
{{- include "everdesk.checkVolumeSize" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "everdesk.name" . }}
  labels: {{- include "everdesk.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "everdesk.peers" . }}
  replicas: {{ .Values.replicas }}
  # Pods start in parallel, because after a full outage none is ready until a quorum is up.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: {{ .Values.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    # Before scaling down, a pod's node is removed with `everdesk admin remove`, so its volume cannot be reused.
    whenScaled: {{ .Values.persistence.whenDeleted }}
  selector:
    matchLabels: {{- include "everdesk.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "everdesk.labels" . | nindent 8 }}
      annotations:
        {{- if .Values.monitoring.annotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext: {{- include "everdesk.podSecurity" . | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "everdesk.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "everdesk.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ eq (toString .Values.zoneSpread) "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "everdesk.selector" . | nindent 14 }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: everdesk
          image: {{ include "everdesk.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext: {{- include "everdesk.containerSecurity" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: EVERDESK_ADVERTISE_HOST
              value: $(POD_NAME).{{ include "everdesk.peers" . }}.{{ .Release.Namespace }}.svc
            - name: EVERDESK_NODES
              value: {{ include "everdesk.nodes" . | quote }}
            - name: EVERDESK_ADMIN_TOKEN_FILE
              value: /run/everdesk/token
            # For commands in the pod. After a restart, DNS caches resolve its own name to the old address.
            - name: EVERDESK_ADMIN_API
              value: http://127.0.0.1:9080
            - name: EVERDESK_FOUND
              value: {{ .Values.founding.mode }}
            - name: EVERDESK_SHARDS
              value: {{ .Values.shards | quote }}
            # Kubernetes 1.35 and later copy the machine's zone to the pod. In earlier versions, it is empty.
            - name: EVERDESK_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: EVERDESK_LOG
              value: {{ .Values.log.filter | quote }}
            - name: EVERDESK_LOG_FORMAT
              value: {{ .Values.log.format }}
            {{- with include "everdesk.trustedProxies" . }}
            - name: EVERDESK_TRUSTED_PROXY
              value: {{ . | quote }}
            {{- end }}
            {{- with .Values.monitoring.allowedNetworks }}
            - name: EVERDESK_METRICS_ALLOW
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if $keySecret }}
            - name: EVERDESK_ENCRYPTION_KEY_FILE
              value: /run/everdesk-encryption/master.key
            {{- end }}
            {{- if $restore.from }}
            - name: EVERDESK_RESTORE_FROM
              value: {{ $restore.from | quote }}
            - name: EVERDESK_RESTORE_ARGS
              value: {{ include "everdesk.restoreArgs" $restore | quote }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $s3Secret }}
          envFrom:
            - secretRef:
                name: {{ . }}
          {{- end }}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: peers, containerPort: 7080}
            - {name: admin, containerPort: 9080}
          # Liveness is checked on the admin port, so that a pod at its connection limit is not restarted.
          # The startup probe gives a new pod time to find the others. Neither probe waits for replicas, whose copies can take hours.
          startupProbe:
            httpGet: {path: /health/live, port: admin}
            periodSeconds: 2
            {{- if $restore.from }}
            # No node listens until the restore has finished, so allow a week for it.
            failureThreshold: 302400
            {{- else }}
            failureThreshold: 150
            {{- end }}
          livenessProbe:
            httpGet: {path: /health/live, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A started pod is not ready until its replicas have caught up, which pauses a rolling update.
          # With `?all=1`, one shard without a quorum would take every pod out of service.
          readinessProbe:
            httpGet: {path: /health/ready, port: clients}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              # Gives load balancers time to remove the pod. On SIGTERM, the node transfers its leaders and clients.
              exec:
                command: [sleep, {{ .Values.preStopSeconds | quote }}]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: admin-token, mountPath: /run/everdesk, readOnly: true}
            {{- if $keySecret }}
            - {name: master-key, mountPath: /run/everdesk-encryption, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: admin-token
          secret:
            secretName: {{ include "everdesk.tokenSecret" . }}
            defaultMode: 0440
        {{- with $keySecret }}
        - name: master-key
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
