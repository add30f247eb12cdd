apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- range $field := list "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
  {{- with get $.Values.service $field }}
  {{ $field }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- if .Values.shards }}
  # The first shard names all others. They may be ready before they have joined the cluster, or after they have left it.
  selector: {{- include "troupe.groupSelector" (dict "root" . "group" (print (include "troupe.name" .) "-s0")) | nindent 4 }}
  {{- else }}
  selector: {{- include "troupe.selector" . | nindent 4 }}
  {{- end }}
  ports:
    - {name: redis, port: 6379, targetPort: redis{{ with .Values.service.nodePort }}, nodePort: {{ . }}{{ end }}}
    {{- if eq .Values.topology "sentinel" }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
# Gives each pod a DNS name. The nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}-peers
  labels: {{- set (include "troupe.labels" . | fromYaml) "app.kubernetes.io/component" "peers" | toYaml | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 16379, targetPort: peer}
    - {name: http, port: 8080, targetPort: http}
