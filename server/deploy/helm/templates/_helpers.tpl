{{/*
A group is one Raft cluster: a StatefulSet with its disruption budget, volumes and peer certificates. A template that
"takes a group" is called with `dict "root" $ "group" NAME`. The others take the root context.
*/}}

{{/* Tells this chart's pods from others of the release. In a dependency with an alias, `.Chart.Name` is the alias. */}}
{{- define "troupe.appName" -}}
{{- .Values.nameOverride | default .Chart.Name | lower | replace "_" "-" | trunc 30 | trimAll "-" -}}
{{- end }}

{{/*
The beginning of the names of all objects. At most 45 characters, so that the CronJob's name has at most 52. An alias is
never omitted or cut off, because two of them would then have one name.
*/}}
{{- define "troupe.name" -}}
{{- $app := include "troupe.appName" . }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if eq $app "troupe" }}
{{- ternary .Release.Name (print .Release.Name "-troupe") (contains "troupe" .Release.Name) | trunc 45 | trimSuffix "-" }}
{{- else }}
{{- .Release.Name | trunc (int (sub 44 (len $app))) | trimSuffix "-" }}-{{ $app }}
{{- end }}
{{- end }}

{{/* The names of the groups, separated by spaces. A sharded release has one for each shard. */}}
{{- define "troupe.groups" -}}
{{- range $index := until (int .Values.shards) }}
{{- if $index }} {{ end }}{{ include "troupe.name" $ }}-s{{ $index }}
{{- else }}
{{- include "troupe.name" . }}
{{- end }}
{{- end }}

{{/* The labels of an object. `commonLabels` cannot replace those that selectors rely on. */}}
{{- define "troupe.labels" -}}
{{- $defaults := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service }}
{{- merge (include "troupe.releaseSelector" . | fromYaml) .Values.commonLabels $defaults | toYaml }}
{{- end }}

{{/* Selects all pods of this chart in the release. */}}
{{- define "troupe.releaseSelector" -}}
app.kubernetes.io/name: {{ include "troupe.appName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, but not the pods of Jobs. */}}
{{- define "troupe.selector" -}}
{{ include "troupe.releaseSelector" . }}
app.kubernetes.io/component: server
{{- end }}

{{/* Takes a group, and selects its nodes. */}}
{{- define "troupe.groupSelector" -}}
{{ include "troupe.selector" .root }}
troupe/group: {{ .group }}
{{- end }}

{{- define "troupe.clientHost" -}}
{{ include "troupe.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "troupe.podDomain" -}}
{{ include "troupe.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Takes a group. Always its first three pods: further pods join through them, so scaling restarts no pod. */}}
{{- define "troupe.initialCluster" -}}
{{- range $ordinal := until 3 }}
{{- $pod := printf "%s-%d" $.group $ordinal }}
{{- if $ordinal }},{{ end }}{{ $pod }}={{ $pod }}.{{ include "troupe.podDomain" $.root }}:16379
{{- end }}
{{- end }}

{{/* Takes a group's name. All pods that the schema allows: each has a certificate, so scaling changes no Secret. */}}
{{- define "troupe.possiblePods" -}}
{{- range $ordinal := until 7 }}{{ if $ordinal }} {{ end }}{{ $ }}-{{ $ordinal }}{{ end }}
{{- end }}

{{- define "troupe.passwordSecret" -}}
{{ .Values.password.existingSecret | default (print (include "troupe.name" .) "-password") }}
{{- end }}

{{- define "troupe.backupClaim" -}}
{{ .Values.backup.existingClaim | default (print (include "troupe.name" .) "-backups") }}
{{- end }}

{{/* Takes `storage` or `backup` of the values. */}}
{{- define "troupe.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ . | quote }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* Takes `dict "root" $ "labels" YAML`. The chart's own labels take precedence, because selectors rely on them. */}}
{{- define "troupe.podMetadata" -}}
labels: {{- merge (fromYaml .labels) .root.Values.podLabels .root.Values.commonLabels | toYaml | nindent 2 }}
{{- end }}

{{/* The metadata of a Job's pod. */}}
{{- define "troupe.jobPodMetadata" -}}
{{- $labels := print (include "troupe.releaseSelector" .) "\napp.kubernetes.io/component: job" }}
{{- include "troupe.podMetadata" (dict "root" . "labels" $labels) }}
{{- with .Values.jobs.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "troupe.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "troupe.restrictedContainer" -}}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The fields of a container with Troupe's image. */}}
{{- define "troupe.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "troupe.restrictedContainer" . }}
{{- end }}

{{/* The fields of a container that runs rclone, except for `args` and `volumeMounts`. */}}
{{- define "troupe.rcloneContainer" -}}
image: {{ quote .Values.rclone.image }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "troupe.restrictedContainer" . }}
command: [rclone, --config=/dev/null, --verbose]
{{- with .Values.rclone.existingSecret }}
envFrom: [{secretRef: {name: {{ . }}}}]
{{- end }}
resources: {{- toYaml .Values.jobs.resources | nindent 2 }}
{{- end }}

{{/* The volumes and mounts with which a Job logs in to the nodes. */}}
{{- define "troupe.loginVolumes" -}}
- name: password
  secret: {secretName: {{ include "troupe.passwordSecret" . }}, defaultMode: 0440}
{{- with .Values.clientTLS.existingSecret }}
- name: tls
  secret:
    secretName: {{ . }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- end }}

{{- define "troupe.loginMounts" -}}
- {name: password, mountPath: /run/troupe/password, readOnly: true}
{{- if .Values.clientTLS.existingSecret }}
- {name: tls, mountPath: /run/troupe/tls, readOnly: true}
{{- end }}
{{- end }}
