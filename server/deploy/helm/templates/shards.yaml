{{- $name := include "troupe.name" . }}
{{- /* The other kind of release has other StatefulSets and claims, so it would start empty. */}}
{{- $other := ternary (print $name "-s0") $name (empty .Values.shards) }}
{{- if or (lookup "apps/v1" "StatefulSet" .Release.Namespace $other) (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $other)) }}
{{- fail (printf "this release is %s, or has such claims, and `shards` cannot change that. Install another release, and copy the data with `troupe-admin import`: server/docs/kubernetes.md#shards" (ternary "sharded" "unsharded" (empty .Values.shards))) }}
{{- end }}

{{- if .Values.shards }}
{{- if eq .Values.topology "sentinel" }}
{{- fail "shards need cluster clients, and exclude topology=sentinel" }}
{{- end }}
# A hook reads this before Helm changes it, and so learns which shards would be deleted, even if they are stopped.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-shards
  labels: {{- include "troupe.labels" . | nindent 4 }}
data:
  groups: {{ include "troupe.groups" . }}

{{- /*
Before Helm deletes shards, a Job moves their slots away. If it fails, no pod is deleted. A restore needs none, because
it replaces all shards. Afterwards, another Job adds the new shards. Both have one name, so that Helm deletes a Job that
has outlasted its timeout before the next one moves slots the other way.
*/}}
{{- $hooks := dict "pre" (ternary "pre-upgrade,pre-rollback" "pre-rollback" (empty .Values.restore.backup)) }}
{{- if ne (int .Values.replicas) 0 }}
{{- $_ := set $hooks "post" "post-install,post-upgrade,post-rollback" }}
{{- end }}
{{- range $phase, $events := $hooks }}
{{- $isPre := eq $phase "pre" }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shards
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    # Around the Jobs that remove members. Helm orders it by name after the password, which has the same weight.
    helm.sh/hook-weight: {{ ternary "-1" "1" $isPre | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ ternary 0 1 $isPre }}
  template:
    metadata: {{- include "troupe.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: shards
          {{- include "troupe.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - {{ .Files.Get "files/shards.sh" | replace "$" "$$" | toYaml | indent 12 | trim }}
          env:
            - {name: PHASE, value: {{ $phase }}}
            - {name: STAYING, value: {{ include "troupe.groups" . }}}
            - name: PREVIOUS
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-shards, key: groups, optional: true}
            - {name: REBALANCE, value: {{ quote .Values.rebalance }}}
            - {name: POD_DOMAIN, value: {{ include "troupe.podDomain" . }}}
            # How long it goes on while no slot moves. New pods may have to wait for machines.
            - {name: PATIENCE_SECONDS, value: {{ ternary "90" "1800" $isPre | quote }}}
          resources: {{- toYaml .Values.jobs.resources | nindent 12 }}
          volumeMounts: {{- include "troupe.loginMounts" . | nindent 12 }}
      volumes: {{- include "troupe.loginVolumes" . | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}
