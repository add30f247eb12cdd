{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "troupe.name" . }}
# A ServiceMonitor can take the user name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-monitor
  labels: {{- include "troupe.labels" . | nindent 4 }}
data:
  username: {{ b64enc "default" }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "troupe.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # This Service also lists the pods that are not ready.
  selector:
    matchLabels:
      {{- include "troupe.releaseSelector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      basicAuth:
        username: {name: {{ $name }}-monitor, key: username}
        password: {name: {{ include "troupe.passwordSecret" . }}, key: password}
      # A pod keeps its name, but not its address.
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance, action: replace}
        {{- if .Values.shards }}
        # The alert rules take a job for one Raft cluster.
        - {sourceLabels: [__meta_kubernetes_pod_label_troupe_group], targetLabel: job, action: replace}
        {{- end }}
      {{- with .Values.clientTLS.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "troupe.clientHost" $ }}
        ca:
          secret: {name: {{ . }}, key: ca.crt}
      {{- end }}
{{- end }}
