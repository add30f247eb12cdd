{{- /*
A restore is a series of hooks, and Helm stops at the first that fails:

  1. A Job verifies the backup.
  2. The first pod's claim is replaced, so that its volume can be in the same zone as the backups.
  3. A Job restores the backup to it.
  4. The other claims are deleted. Until then, they still hold the old cluster.

Helm deletes an object that has the name of a hook before it creates the hook. That replaces the claims without giving
any pod access to the Kubernetes API. A rollback runs none of these hooks. Each step ends for all shards before the next
begins.
*/}}

{{- /* Takes a group, with `weight`, `script`, and the `part` of a set that it needs, if not all. Both Jobs have one name,
so that a retry first deletes a failed Job, whose pod would keep the claim from being deleted. */}}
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
            {{- with $.part }}
            - --include=/{{ . }}/**
            {{- end }}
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

{{- /* Takes the `name` and `labels` of a claim, and deletes it in the last step, or else replaces it in the second. */}}
{{- define "troupe.restoreClaim" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .name }}
  labels: {{- .labels | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: {{ ternary "4" "2" .deletes | quote }}
    helm.sh/hook-delete-policy: before-hook-creation{{ if .deletes }},hook-succeeded{{ end }}
spec: {{- include "troupe.claimSpec" .root.Values.storage | nindent 2 }}
{{- end }}

{{- $namespace := .Release.Namespace }}
{{- $groups := splitList " " (include "troupe.groups" .) }}
{{- range $index, $group := $groups }}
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
{{- $exists := `[ -d "$BACKUP" ] || { echo "There is no backup named $BACKUP."; ls; exit 1; }` }}
{{- $fits := `[ ! -d "$BACKUP/shard-0" ] || { echo "$BACKUP is a backup of shards. Restore it into a sharded release."; exit 1; }` }}
{{- $restore := `troupe-admin restore "$BACKUP" /var/lib/troupe/data` }}
{{- $part := "" }}
{{- if $.Values.shards }}
{{- $part = print "shard-" $index }}
{{- $fits = printf `[ -d "$BACKUP/shard-0" ] || { echo "$BACKUP is not a backup of shards."; exit 1; }; [ ! -d "$BACKUP/shard-%d" ] || { echo "Raise shards. $BACKUP has:" "$BACKUP"/shard-*; exit 1; }` (len $groups) }}
{{- /* The shards that the set lacks start empty. */}}
{{- $restore = printf `[ ! -d "$BACKUP/%s" ] || troupe-admin restore "$BACKUP/%s" /var/lib/troupe/data` $part $part }}
{{- end }}
{{- $verify := printf `%s; %s; troupe-admin verify "$BACKUP"` $exists $fits }}
{{- if not $statefulSet }}
{{- /* Under `helm template`, the check above sees no StatefulSet. */}}
{{- $verify = printf `! getent hosts %s || { echo "Stop the pods first."; exit 1; }; %s` (include "troupe.podDomain" $) $verify }}
{{- end }}
{{- if $index }}
{{- /* The first shard's Job verifies the whole set. */}}
{{- include "troupe.restoreJob" (dict "root" $ "group" $group "weight" 1 "script" "true" "part" "nothing") }}
{{- else }}
{{- include "troupe.restoreJob" (dict "root" $ "group" $group "weight" 1 "script" $verify) }}
{{- end }}
{{- include "troupe.restoreJob" (dict "root" $ "group" $group "weight" 3 "script" $restore "part" $part) }}
{{- $labels := include "troupe.groupSelector" (dict "root" $ "group" $group) }}
{{- range $ordinal, $pod := splitList " " (include "troupe.possiblePods" $group) }}
{{- include "troupe.restoreClaim" (dict "root" $ "name" (print "data-" $pod) "labels" $labels "deletes" (gt $ordinal 0)) }}
{{- end }}
{{- else if ne (int $.Values.replicas) 0 }}
{{- /* The Job remains only if the restore has not ended well. */}}
{{- with lookup "batch/v1" "Job" $namespace (print $group "-restore") }}
{{- if not (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-1" $group)) }}
{{- fail (printf "the restore has failed, and there is no other data. Repeat it, or to start an empty cluster, delete the Job %s-restore" $group) }}
{{- else if eq (first .spec.template.spec.containers).name "restore" }}
{{- /* The first pod would start the restored cluster, and the others the old one. */}}
{{- fail (printf "the restore has not finished. Repeat it, or to start the old cluster, delete the Job %s-restore and the claim data-%s-0%s" $group $group (ternary "" ", and likewise those of all other shards" (empty $.Values.shards))) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The claims of further shards would bring a part of the old cluster back when `shards` is raised. */}}
{{- if and .Values.restore.backup .Values.shards }}
{{- $pattern := printf "^data-%s-s[0-9]+-[0-6]$" (include "troupe.name" . | regexQuoteMeta) }}
{{- range (lookup "v1" "PersistentVolumeClaim" $namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (regexMatch $pattern .metadata.name) (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (not (has (get $labels "troupe/group") $groups)) }}
{{- include "troupe.restoreClaim" (dict "root" $ "name" .metadata.name "labels" (toYaml $labels) "deletes" true) }}
{{- end }}
{{- end }}
{{- end }}
