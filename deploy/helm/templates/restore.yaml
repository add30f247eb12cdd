{{- if .Values.restore.backup }}
{{- if ne (int .Values.replicas) 0 }}
{{- fail "restore.backup requires replicas=0. Clear it before you start the pods" }}
{{- end }}
{{- $name := include "troupe.name" . }}
# The StatefulSet adopts this claim by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  labels: {{- include "troupe.selector" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "troupe.claimSpec" .Values.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "troupe.container" . | nindent 10 }}
          command: [troupe-server]
          args: [restore, /backups/{{ .Values.restore.backup }}, /var/lib/troupe/data]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
            - {name: data, mountPath: /var/lib/troupe}
      volumes:
        - name: backups
          persistentVolumeClaim: {claimName: {{ include "troupe.backupClaim" . }}}
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
{{- end }}
