# Number of nodes. Three nodes tolerate the loss of one; one or two nodes tolerate none.
replicas: 3

image:
  repository: everdesk
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Number of data shards. It cannot be changed after the first installation.
shards: 6

founding:
  # first: pod 0 creates the cluster if its volume is empty, and pods 1 and 2 confirm that theirs are empty too.
  # never: pods only join.
  mode: first

adminToken:
  # Name of a Secret whose key `token` has 32 to 256 characters. If empty, the chart generates a token and keeps it.
  # Set this if you render without cluster access (`helm template`, Argo CD), or every render generates a different token.
  existingSecret: ""

encryption:
  # Name of a Secret whose key `master.key` is a file from `everdesk encryption keygen`. It encrypts the volumes and the backups.
  existingSecret: ""

s3:
  # Name of a Secret whose keys become environment variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL.
  existingSecret: ""

# A Job sets the cluster's backup schedule. See docs/operate/kubernetes.md.
backup:
  # s3://BUCKET/PREFIX, or a directory on an extra volume that all pods share. If empty, the cluster keeps its current schedule.
  location: ""
  every: 24h # 1m to 31d
  keep: 7

# With `from`, pod 0 restores a backup instead of creating an empty cluster. A cluster that already exists is never overwritten.
restore:
  from: "" # the backup location
  # The ID of a backup or a cluster. Defaults to the newest backup, and is required if several clusters use the location.
  id: ""
  # A copy contacts no other system until you run `everdesk backup promote`.
  copy: true
  # Further arguments of `everdesk backup restore`, e.g. [--keep-credentials]
  extraArgs: []

persistence:
  # To change this after the installation, see "Grow the volumes" in docs/operate/kubernetes.md.
  size: 20Gi
  storageClass: "" # defaults to the cluster's storage class; local disks have the fastest fsync
  # What happens to the volumes when the release is deleted or scaled down: Retain or Delete.
  whenDeleted: Retain

resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 4Gi

service:
  type: ClusterIP
  port: 8080
  annotations: {}

ingress:
  enabled: false
  className: ""
  host: chat.example.com
  tlsSecret: ""
  # These ingress-nginx annotations allow long-lived WebSockets and files of 100 MiB. For other proxies, see docs/operate/proxies.md.
  annotations:
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-send-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-body-size: 101m

# An HTTPRoute for an existing Gateway, as an alternative to the Ingress.
httpRoute:
  enabled: false
  # e.g. [{name: public, namespace: gateways}]
  parentRefs: []
  host: chat.example.com
  # 0s turns off the gateway's request timeout, which would cut event streams and long polls. Set it to "" if the gateway rejects `timeouts`.
  requestTimeout: 0s
  # For GKE's Gateway, which ignores readiness probes and rejects `timeouts`. Creates a HealthCheckPolicy for /health/ready, and replaces `requestTimeout` with a GCPBackendPolicy of one hour.
  gkeHealthCheck: false

# Networks of the proxies whose X-Forwarded-For header is trusted, e.g. [10.42.0.0/16]. Behind an untrusted proxy, all visitors have its address.
# If empty, all private networks are trusted when `ingress` or `httpRoute` is enabled, and none otherwise.
trustedProxies: []

# required: two pods never share a machine. preferred: they may share one if no other is available.
antiAffinity: required
# required: a pod stays pending rather than unbalance the zones, and every machine needs a zone label. preferred: it may start in any zone.
zoneSpread: preferred
nodeSelector: {}
tolerations: []
podAnnotations: {}
priorityClassName: ""

# Delay before SIGTERM, so that load balancers remove the pod first. The node then shuts down within 10 seconds.
preStopSeconds: 5
terminationGracePeriodSeconds: 45
# How long a pod must be ready before the next one is replaced, so that load balancers add it first. Older Kubernetes versions ignore it.
# It need not cover catching up: a pod is not ready until its replicas have caught up.
minReadySeconds: 20

# Allows only this release's pods to reach the peer and admin ports.
networkPolicy:
  enabled: true

monitoring:
  # Adds prometheus.io/* annotations to the pods.
  annotations: true
  # Networks that may read /metrics, e.g. [10.42.0.0/16]. If empty, private addresses may, but not through the ingress.
  allowedNetworks: []
  # Creates a ServiceMonitor and the alert rules for the Prometheus Operator.
  operator: false
  operatorLabels: {}
  # Creates a ConfigMap with the dashboard for Grafana's sidecar.
  dashboard: false

log:
  filter: info,openraft=error
  format: json

extraEnv: []
# e.g. [{name: backups, persistentVolumeClaim: {claimName: desk-backups}}]
extraVolumes: []
# e.g. [{name: backups, mountPath: /backups}]
extraVolumeMounts: []
