apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  selector: {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    {{- if eq .Values.topology "sentinel" }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
# Gives each pod a DNS name. The nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}-peers
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 16379, targetPort: peer}
    - {name: http, port: 8080, targetPort: http}
