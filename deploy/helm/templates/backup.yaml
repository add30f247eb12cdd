{{- if .Values.backup.enabled }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "troupe.backupClaim" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "troupe.claimSpec" .Values.backup | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "troupe.name" . }}-backup
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ eq (int .Values.replicas) 0 }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          {{- include "troupe.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "troupe.container" . | nindent 14 }}
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  rm -rf .incomplete
                  mkdir .incomplete
                  troupe-server backup {{ include "troupe.clientHost" . }}:6379 .incomplete/backup \
                    {{- if .Values.clientTLS.existingSecret }}
                    --tls-ca /run/troupe/tls/ca.crt \
                    {{- end }}
                    --password-file /run/troupe/password/password
                  mv -T .incomplete/backup "backup-`date -u +%Y%m%d-%H%M%S`"
                  sync .
                  ls -d backup-* | head -n -{{ .Values.backup.keep }} | xargs -r rm -r
                  echo Backups: backup-*
              resources: {{- toYaml .Values.backup.resources | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: password, mountPath: /run/troupe/password, readOnly: true}
                {{- if .Values.clientTLS.existingSecret }}
                - {name: tls, mountPath: /run/troupe/tls, readOnly: true}
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ include "troupe.backupClaim" . }}}
            - name: password
              secret: {secretName: {{ include "troupe.passwordSecret" . }}, defaultMode: 0440}
            {{- with .Values.clientTLS.existingSecret }}
            - name: tls
              secret:
                secretName: {{ . }}
                items: [{key: ca.crt, path: ca.crt}]
            {{- end }}
{{- end }}
