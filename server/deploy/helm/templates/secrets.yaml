{{- /*
A generated Secret is a hook that is rendered only while the Secret is missing. Helm therefore never updates or deletes
it, and a rollback does not undo a rotation. Under `helm template`, `lookup` finds nothing.
*/}}
{{- define "troupe.generatedSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "troupe.labels" .root | nindent 4 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-1"}
data:
{{- end }}

{{- $name := include "troupe.name" . }}
{{- if not (or .Values.password.existingSecret (lookup "v1" "Secret" .Release.Namespace (print $name "-password"))) }}
{{- include "troupe.generatedSecret" (dict "root" . "name" (print $name "-password")) }}
  password: {{ randAlphaNum 32 | b64enc }}
{{- end }}

{{- if not (or .Values.peerCertificates.existingSecret .Values.peerCertificates.certManager) }}
{{- $ca := dict }}
{{- $trusted := list }}
{{- range $group := splitList " " (include "troupe.groups" .) }}
{{- with lookup "v1" "Secret" $.Release.Namespace (print $group "-peers") }}
{{- $trusted = append $trusted (get .data "ca.pem" | b64dec) }}
{{- else }}
{{- /* No pod mounts the CA's Secret. It signs the certificates of a group whose Secret is missing. */}}
{{- if not $ca }}
{{- with lookup "v1" "Secret" $.Release.Namespace (print $name "-peer-ca") }}
{{- $ca = buildCustomCert (get .data "ca.pem") (get .data "ca.key") }}
{{- else }}
{{- $ca = genCA (print $name " CA") 3650 }}
{{- include "troupe.generatedSecret" (dict "root" $ "name" (print $name "-peer-ca")) }}
  ca.pem: {{ $ca.Cert | b64enc }}
  ca.key: {{ $ca.Key | b64enc }}
{{- end }}
{{- end }}
{{- include "troupe.generatedSecret" (dict "root" $ "name" (print $group "-peers")) }}
  ca.pem: {{ $ca.Cert | b64enc }}
  {{- range $pod := splitList " " (include "troupe.possiblePods" $group) }}
  {{- $issued := genSignedCert $pod nil (list $pod) 3650 $ca }}
  {{ $pod }}.pem: {{ $issued.Cert | b64enc }}
  {{ $pod }}.key: {{ $issued.Key | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
{{- range $bundle := $trusted }}
{{- if and $ca (not (contains (trim $ca.Cert) $bundle)) }}
{{- fail (printf "a new shard needs certificates, but the Secret %s-peer-ca is missing or is not the CA of the other shards. Put their CA into it as ca.pem and ca.key, or create the new shard's Secret GROUP-peers" $name) }}
{{- end }}
{{- end }}
{{- end }}
