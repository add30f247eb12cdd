{{- /*
A restore is a series of hooks, and Helm stops at the first that fails:

  1. A Job verifies the backup.
  2. The first pod's claim is replaced, so that its volume can be in the same zone as the backups.
  3. A Job restores the backup to it.
  4. The other claims are deleted. Until then, they still hold the old cluster.

Helm deletes an object that has the name of a hook before it creates the hook. That replaces the claims without giving
any pod access to the Kubernetes API. A rollback runs none of these hooks.
*/}}

{{- /* Takes a group, with `weight` and `script`. Both Jobs have one name, so that a retry first deletes a failed Job,
whose pod would keep the claim from being deleted. */}}
{{- define "troupe.restoreJob" }}
{{- $restores := eq .weight 3 }}
{{- with .root }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.group }}-restore
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: {{ quote $.weight }}
    # Helm deletes by name, so cleaning up after the first Job would delete a second one that has failed.
    helm.sh/hook-delete-policy: before-hook-creation{{ if $restores }},hook-succeeded{{ end }}
    helm.sh/hook-output-log-policy: hook-failed{{ if not $restores }},hook-succeeded{{ end }}
spec:
  backoffLimit: 0
  template:
    metadata: {{- include "troupe.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- if .Values.restore.remote }}
      initContainers:
        - name: download
          {{- include "troupe.rcloneContainer" . | nindent 10 }}
          args:
            - copy
            - {{ printf "%s/%s" (trimSuffix "/" .Values.restore.remote) .Values.restore.backup | quote }}
            - /backups/{{ .Values.restore.backup }}
          volumeMounts: [{name: backups, mountPath: /backups}]
      {{- end }}
      containers:
        - name: {{ ternary "restore" "verify" $restores }}
          {{- include "troupe.container" . | nindent 10 }}
          command: [sh, -ec, {{ quote $.script }}]
          workingDir: /backups
          env:
            - {name: BACKUP, value: {{ quote .Values.restore.backup }}}
          resources: {{- toYaml .Values.jobs.resources | nindent 12 }}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- if $restores }}
            - {name: data, mountPath: /var/lib/troupe}
            {{- end }}
      volumes:
        - name: backups
          {{- if .Values.restore.remote }}
          emptyDir: {}
          {{- else }}
          persistentVolumeClaim: {claimName: {{ include "troupe.backupClaim" . }}}
          {{- end }}
        {{- if $restores }}
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $.group }}-0}
        {{- end }}
{{- end }}
{{- end }}

{{- range $group := splitList " " (include "troupe.groups" .) }}
{{- $namespace := $.Release.Namespace }}
{{- if $.Values.restore.backup }}
{{- $statefulSet := lookup "apps/v1" "StatefulSet" $namespace $group }}
{{- if ne (int $.Values.replicas) 0 }}
{{- fail "restore.backup requires replicas=0. Clear it before you start the pods" }}
{{- else if ne ($statefulSet | dig "spec" "replicas" 0 | int) 0 }}
{{- fail "restore.backup would replace the data of a running cluster. First upgrade with: --set restore.backup=,replicas=0" }}
{{- else if eq ($statefulSet | dig "metadata" "annotations" "troupe/restored" "") $.Values.restore.backup }}
{{- /* A rollback brings the value back, and the cluster may have run since. */}}
{{- fail "restore.backup is left over from an earlier restore. First upgrade with: --set restore.backup=" }}
{{- end }}
{{- $verify := `[ -d "$BACKUP" ] || { echo "There is no backup named $BACKUP."; ls; exit 1; }; troupe-server verify "$BACKUP"` }}
{{- if not $statefulSet }}
{{- /* Under `helm template`, the check above sees no StatefulSet. */}}
{{- $verify = printf `! getent hosts %s || { echo "Stop the pods first."; exit 1; }; %s` (include "troupe.podDomain" $) $verify }}
{{- end }}
{{- include "troupe.restoreJob" (dict "root" $ "group" $group "weight" 1 "script" $verify) }}
{{- include "troupe.restoreJob" (dict "root" $ "group" $group "weight" 3 "script" `troupe-server restore "$BACKUP" /var/lib/troupe/data`) }}
{{- range $ordinal, $pod := splitList " " (include "troupe.possiblePods" $group) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $pod }}
  labels: {{- include "troupe.groupSelector" (dict "root" $ "group" $group) | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: {{ ternary "4" "2" (gt $ordinal 0) | quote }}
    helm.sh/hook-delete-policy: before-hook-creation{{ if $ordinal }},hook-succeeded{{ end }}
spec: {{- include "troupe.claimSpec" $.Values.storage | nindent 2 }}
{{- end }}
{{- else if ne (int $.Values.replicas) 0 }}
{{- /* The Job remains only if the restore has not ended well. */}}
{{- with lookup "batch/v1" "Job" $namespace (print $group "-restore") }}
{{- if not (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-1" $group)) }}
{{- fail (printf "the restore has failed, and there is no other data. Repeat it, or to start an empty cluster, delete the Job %s-restore" $group) }}
{{- else if eq (first .spec.template.spec.containers).name "restore" }}
{{- /* The first pod would start the restored cluster, and the others the old one. */}}
{{- fail (printf "the restore has not finished. Repeat it, or to start the old cluster, delete the Job %s-restore and the claim data-%s-0" $group $group) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
