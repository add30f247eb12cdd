{{- /*
Before Helm deletes pods, a Job removes their members. If it fails, nothing is changed. A second Job catches what the
first could not, such as the members of a cluster that was stopped. A rollback runs the hooks of the revision that it
returns to, so every revision has them.
*/}}
{{- if ne (int .Values.replicas) 0 }}
{{- range $group := splitList " " (include "troupe.groups" .) }}
{{- range $phase := list "pre" "post" }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $group }}-{{ $phase }}-scale
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $phase }}-upgrade,{{ $phase }}-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # A Job that starts after Helm has given up would remove members whose pods stay.
  activeDeadlineSeconds: 280
  template:
    metadata: {{- include "troupe.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale
          {{- include "troupe.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - {{ .Files.Get "files/scale.sh" | replace "$" "$$" | toYaml | indent 12 | trim }}
          env:
            - {name: PHASE, value: {{ $phase }}}
            - {name: GROUP, value: {{ $group }}}
            - {name: REPLICAS, value: {{ quote .Values.replicas }}}
            - {name: POD_DOMAIN, value: {{ include "troupe.podDomain" . }}}
            # The readiness probe takes up to 9 s to notice.
            - {name: DRAIN_SECONDS, value: {{ add .Values.shutdownDelaySeconds 9 | quote }}}
          resources: {{- toYaml .Values.jobs.resources | nindent 12 }}
          volumeMounts: {{- include "troupe.loginMounts" . | nindent 12 }}
      volumes: {{- include "troupe.loginVolumes" . | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
