# The procedures are in docs/kubernetes.md.

# 3 to 7 nodes, or 0 to stop the cluster. Run TROUPE REMOVE before you lower it.
replicas: 3

# No image is published. Build deploy/Containerfile and push it to your registry.
image:
  repository: troupe
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Do not change it after the installation: it is part of the nodes' addresses.
clusterDomain: cluster.local

# "::" on an IPv6 cluster.
bind: 0.0.0.0

# standalone: clients use the Service. sentinel, cluster: they discover the pods through it.
topology: standalone

# Further options of troupe-server, such as: ["--maxmemory=1GB", "--log-format=json"]
extraArgs: []

password:
  # A Secret with the key `password`. Default: a random password, which upgrades keep.
  existingSecret: ""

# Default: the chart generates a CA and certificates that are valid for ten years, and upgrades keep them.
peerCertificates:
  # A Secret with ca.pem, and POD.pem and POD.key for each pod, from `troupe-server certificates`.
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

# Allow 1.5 times maxmemory, plus 300 MB: docs/operating.md#sizing. A CPU limit delays heartbeats.
resources:
  requests: {cpu: 250m, memory: 512Mi}

# required: never two pods on one machine. preferred: also runs on fewer machines than pods.
antiAffinity: preferred
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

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
  resources: {}

restore:
  # A directory on the backup volume. A Job copies it to the first pod's volume. Requires replicas: 0.
  backup: ""
