{{- range $group := splitList " " (include "troupe.groups" .) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $group }}
  labels: {{- include "troupe.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "troupe.groupSelector" (dict "root" $ "group" $group) | nindent 6 }}
{{- end }}
