# One node is safe on one disk only; two are no safer than one. Three survive the loss of one.
replicas: 3

image:
  repository: everdesk
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Data shards of the cluster, fixed for ever at the first installation.
shards: 6

founding:
  # first: pod 0 founds the cluster when its volume is empty and no other pod has one. never: for a cluster that exists;
  # set it after the first installation, so that a pod 0 that lost its volume can only join.
  mode: first
  # How long pod 0 looks for a cluster before it founds one, in seconds.
  afterSeconds: 20

adminToken:
  # Name of a Secret with the key `token`, 32 to 256 characters. Without it the chart draws one and keeps it; a tool that
  # renders without a cluster (`helm template`, Argo CD) would draw another each time: give it a Secret.
  existingSecret: ""

persistence:
  size: 20Gi
  storageClass: "" # the cluster's default; local disks have the fastest fsync
  # What becomes of the volumes when the release is deleted or scaled down: Retain or Delete.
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
  # For ingress-nginx; others have names of their own: docs/PROXIES.md. A proxy must let WebSockets live, and inbound e-mails of 36 MiB through.
  annotations:
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-send-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-body-size: 37m

# The same by the Gateway API, whose Gateway you have.
httpRoute:
  enabled: false
  # e.g. [{name: public, namespace: gateways}]
  parentRefs: []
  host: chat.example.com

# Networks of the proxies before the pods, e.g. [10.42.0.0/16]. They are believed where a visitor is; without them all visitors have the
# proxy's address. Empty: every private network when `ingress` or `httpRoute` is enabled, else none.
trustedProxies: []

# required: two pods never share a machine. preferred: they may when there is no other.
antiAffinity: required
nodeSelector: {}
tolerations: []
podAnnotations: {}
priorityClassName: ""

# A pod is out of the load balancer before it is told to stop; then it hands over within 10 seconds.
preStopSeconds: 5
terminationGracePeriodSeconds: 45
# A pod has to be ready for so long before the next is replaced: followers catch up meanwhile.
minReadySeconds: 20

# Only pods of this release reach the ports for peers and for administration.
networkPolicy:
  enabled: true

monitoring:
  # prometheus.io/* annotations on the pods.
  annotations: true
  # Networks that may read /metrics, e.g. [10.42.0.0/16]; without any, everybody who reaches the pods, also through the ingress.
  allowedNetworks: []
  # For the Prometheus operator: a ServiceMonitor and the alert rules.
  operator: false
  operatorLabels: {}
  # The dashboard as a ConfigMap that Grafana's sidecar finds.
  dashboard: false

log:
  filter: info,openraft=error
  format: json

extraEnv: []
