{{- if .Values.backup.enabled }}
{{- $name := include "troupe.name" . }}
{{- $claim := include "troupe.backupClaim" . }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "troupe.claimSpec" .Values.backup | nindent 2 }}
{{- if ne (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim | dig "status" "phase" "") "Bound" }}
---
# Most storage classes bind a claim only once a pod uses it, and `helm install --wait` waits for that.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be updated, so its name changes with its contents.
  name: {{ $name }}-bind-{{ print (toJson .Values) .Chart.Version .Chart.AppVersion | sha256sum | trunc 6 }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  template:
    metadata: {{- include "troupe.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: bind
          {{- include "troupe.container" . | nindent 10 }}
          command: [test, -w, /backups]
          resources: {{- toYaml .Values.jobs.resources | nindent 12 }}
          volumeMounts: [{name: backups, mountPath: /backups}]
      volumes:
        - name: backups
          persistentVolumeClaim: {claimName: {{ $claim }}}
{{- end }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ eq (int .Values.replicas) 0 }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata: {{- include "troupe.jobPodMetadata" . | nindent 10 }}
        spec:
          {{- include "troupe.pod" . | nindent 10 }}
          restartPolicy: Never
          {{- if .Values.backup.remote }}
          containers:
            - name: upload
              {{- include "troupe.rcloneContainer" . | nindent 14 }}
              # All backups, so that this makes up for uploads that have failed.
              args: [copy, --checksum, "--include=/backup-*/**", /backups, {{ quote .Values.backup.remote }}]
              volumeMounts: [{name: backups, mountPath: /backups, readOnly: true}]
          initContainers:
          {{- else }}
          containers:
          {{- end }}
            - name: backup
              {{- include "troupe.container" . | nindent 14 }}
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  exec 9<.
                  flock 9 # a Job that was created by hand can overlap with a scheduled one
                  # After a failed upload, another backup would only displace an older one.
                  if [ -n "$JOB_UID" ] && grep -qsx "$JOB_UID" .last-job; then
                    echo Backups: backup-*
                    exit
                  fi
                  rm -rf .incomplete
                  mkdir .incomplete
                  troupe-admin backup {{ include "troupe.clientHost" . }}:6379 .incomplete/backup \
                    {{- if .Values.clientTLS.existingSecret }}
                    --tls-ca /run/troupe/tls/ca.crt \
                    {{- end }}
                    --password-file /run/troupe/password/password >.incomplete/output
                  head -n 1 .incomplete/output # the rest names the temporary directory
                  mv -T .incomplete/backup "backup-`date -u +%Y%m%d-%H%M%S`"
                  sync .
                  echo "$JOB_UID" >.last-job
                  ls -d backup-* | head -n -{{ .Values.backup.keep }} | xargs -r rm -r
                  echo Backups: backup-*
              env:
                - name: JOB_UID
                  valueFrom:
                    fieldRef: {fieldPath: "metadata.labels['controller-uid']"}
              resources: {{- toYaml .Values.jobs.resources | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- include "troupe.loginMounts" . | nindent 16 }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ $claim }}}
            {{- include "troupe.loginVolumes" . | nindent 12 }}
{{- else if .Values.backup.remote }}
{{- fail "backup.remote requires backup.enabled=true" }}
{{- end }}
