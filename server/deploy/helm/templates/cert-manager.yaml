{{- if .Values.peerCertificates.certManager }}
{{- if .Values.peerCertificates.existingSecret }}
{{- fail "peerCertificates: set either certManager or existingSecret" }}
{{- end }}
{{- $name := include "troupe.name" . }}
# Every certificate of the CA can join the cluster, so a shared issuer would be unsafe.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-ca
  duration: 87600h
  # With the same key, old and renewed CA certificates verify the same peers.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- range $group := splitList " " (include "troupe.groups" .) }}
{{- range $pod := splitList " " (include "troupe.possiblePods" $group) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $pod }}-peer
  labels: {{- include "troupe.labels" $ | nindent 4 }}
spec:
  commonName: {{ $pod }}
  dnsNames: [{{ $pod }}]
  secretName: {{ $pod }}-peer
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: {{ $name }}-ca}
{{- end }}
{{- end }}
{{- end }}
