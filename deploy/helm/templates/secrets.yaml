{{- /* `lookup` keeps the generated values across upgrades. Under `helm template` it finds nothing. */}}
{{- $name := include "troupe.name" . }}
{{- if not .Values.password.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-password
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep} # like the volumes
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (print $name "-password") }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  password: {{ randAlphaNum 32 | b64enc }}
  {{- end }}
{{- end }}
{{- if not (or .Values.peerCertificates.existingSecret .Values.peerCertificates.certManager) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-peers
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (print $name "-peers") }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  {{- $ca := genCA (print $name " CA") 3650 }}
  ca.pem: {{ $ca.Cert | b64enc }}
  {{- range $pod := splitList " " (include "troupe.possiblePods" .) }}
  {{- $issued := genSignedCert $pod nil (list $pod) 3650 $ca }}
  {{ $pod }}.pem: {{ $issued.Cert | b64enc }}
  {{ $pod }}.key: {{ $issued.Key | b64enc }}
  {{- end }}
  {{- end }}
{{- end }}
