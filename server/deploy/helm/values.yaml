# The procedures are in server/docs/kubernetes.md.

# An upgrade cannot change these. Objects are named RELEASE-NAME, and NAME is also the label app.kubernetes.io/name.
nameOverride: "" # replaces NAME; default: troupe, or the alias in a parent chart
fullnameOverride: "" # replaces RELEASE-NAME

# 3 to 7 nodes; the chart adds and removes the members. 0 stops the pods and removes no member.
replicas: 3

# 1 to 32 shards of `replicas` nodes each, for cluster clients; the chart moves the slots. 0: not sharded. An upgrade
# cannot change it from 0 or to 0.
shards: 0
# Each upgrade evens out the numbers of slots. With false, new shards stay empty until you move slots to them.
rebalance: true

# No image is published. Build server/deploy/Containerfile and push it to your registry.
image:
  repository: troupe
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Pods with a lower ordinal keep their image and options. With 1, an upgrade to a new release can still be rolled back.
partition: 0

# Do not change it after the installation: it is part of the nodes' addresses.
clusterDomain: cluster.local

# "::" on an IPv6 cluster.
bind: 0.0.0.0

# standalone: clients use the Service. sentinel, cluster: they discover the pods through it. Ignored with shards.
topology: standalone

# Further options of troupe-server, such as: ["--maxmemory=1GB", "--log-format=json"]
extraArgs: []

# How long a deleted pod keeps serving, while Services and load balancers stop sending it new connections.
shutdownDelaySeconds: 5

# The Service for clients.
service:
  type: ClusterIP # or NodePort or LoadBalancer. Outside clients need `topology: standalone`, and should use TLS
  annotations: {}
  nodePort: 0 # 0: any
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# Only the nodes may then reach the peer port. The lists have the form of a NetworkPolicy's `from`; an empty one admits
# nobody but this chart's own pods.
networkPolicy:
  enabled: false
  clients: [{podSelector: {}}] # default: the pods of this namespace
  monitoring: [{namespaceSelector: {}}] # for the HTTP port; default: the pods of all namespaces

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s

password:
  # A Secret with the key `password`. Default: a random password, which upgrades keep.
  existingSecret: ""

# Default: the chart generates a CA and certificates that are valid for ten years, and upgrades keep them.
peerCertificates:
  # A Secret with ca.pem, and POD.pem and POD.key for each pod, from `troupe-admin certificates`.
  existingSecret: ""
  # cert-manager issues and renews the certificates, with a CA for this cluster only.
  certManager: false

clientTLS:
  # A Secret with tls.crt, tls.key and ca.crt. Clients must then use TLS. The certificate must be valid for
  # NAME.NAMESPACE.svc.DOMAIN and *.NAME-peers.NAMESPACE.svc.DOMAIN.
  existingSecret: ""

# Kubernetes does not let an upgrade change these.
storage:
  size: 10Gi
  className: ""

# Allow 1.5 times maxmemory, plus 300 MB: server/docs/operating/scale.md#size-a-node. A CPU limit delays heartbeats.
resources:
  requests: {cpu: 250m, memory: 512Mi}

# required: never two pods on one machine. preferred: also runs on fewer machines than pods.
antiAffinity: preferred
topologySpreadConstraints: []
nodeAffinity: {}

# These apply to the pods of Jobs too.
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: "" # an existing one. No pod calls the Kubernetes API
podLabels: {}
commonLabels: {} # on all objects

# Additions to the pods of the nodes, in the form of the pod specification.
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []

# The Jobs that scale, back up and restore.
jobs:
  podAnnotations: {} # turn off sidecar injection here, or the Jobs never complete
  resources: {}

# On OpenShift, which assigns the ids, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

backup:
  enabled: false
  schedule: "17 3 * * *"
  keep: 7
  # Default: the chart creates a claim, which `helm uninstall` keeps.
  existingClaim: ""
  size: 50Gi
  className: ""
  # An rclone path, such as s3:my-bucket/troupe. Each backup is copied there. Nothing is ever deleted there.
  remote: ""

restore:
  # The name of a backup. Setting it REPLACES ALL DATA, after the backup is verified. Requires a stopped cluster.
  backup: ""
  # The rclone path that holds it. Default: the backup volume.
  remote: ""

rclone:
  image: docker.io/rclone/rclone:1.73.3
  # A Secret whose keys become rclone's environment, such as RCLONE_CONFIG_S3_TYPE: server/docs/kubernetes.md#backups.
  existingSecret: ""
