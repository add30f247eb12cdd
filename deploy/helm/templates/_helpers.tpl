{{/* At most 45 characters, so that the CronJob's name has at most 52. */}}
{{- define "troupe.name" -}}
{{- ternary .Release.Name (print .Release.Name "-troupe") (contains "troupe" .Release.Name) | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "troupe.labels" -}}
app.kubernetes.io/name: troupe
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Selects the nodes, but not the pods of backup and restore jobs. */}}
{{- define "troupe.selector" -}}
app.kubernetes.io/name: troupe
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end }}

{{- define "troupe.clientHost" -}}
{{ include "troupe.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "troupe.podDomain" -}}
{{ include "troupe.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Always the first three pods. Further pods join through them, and scaling restarts no pod. */}}
{{- define "troupe.initialCluster" -}}
{{- range $ordinal := until 3 }}
{{- $pod := printf "%s-%d" (include "troupe.name" $) $ordinal }}
{{- if $ordinal }},{{ end }}{{ $pod }}={{ $pod }}.{{ include "troupe.podDomain" $ }}:16379
{{- end }}
{{- end }}

{{/* The names of all pods that the schema allows. Each has a certificate, so that scaling changes no Secret. */}}
{{- define "troupe.possiblePods" -}}
{{- range $ordinal := until 7 }}{{ if $ordinal }} {{ end }}{{ include "troupe.name" $ }}-{{ $ordinal }}{{ end }}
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

{{/* The fields that all pods share. */}}
{{- define "troupe.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "troupe.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
