{{- range $group := splitList " " (include "troupe.groups" .) }}
{{- $selector := include "troupe.groupSelector" (dict "root" $ "group" $group) }}
{{- with $ }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.clientTLS.existingSecret) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations:
    troupe/chart: {{ quote .Chart.Name }}
    {{- with .Values.restore.backup }}
    troupe/restored: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "troupe.name" . }}-peers
  # No pod is ready before its peers run, so starting them in order would never finish.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: {{ int .Values.partition }}}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "troupe.podMetadata" (dict "root" . "labels" $selector) | nindent 6 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.shutdownDelaySeconds 40 }} # a node drains its clients for at most 30 s
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- $selector | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $selector | nindent 20 }}
          {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: troupe
          {{- include "troupe.container" . | nindent 10 }}
          command: [troupe-server]
          args:
            - --name=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "troupe.podDomain" . }}
            - --initial-cluster={{ include "troupe.initialCluster" (dict "root" . "group" $group) }}
            - --data=/var/lib/troupe/data
            - --rejoin-after-removal
            - {{ print "--bind=" .Values.bind | quote }}
            - --http-port=8080
            - --peer-certs=/run/troupe/peers
            - --password-file=/run/troupe/password/password
            - --topology={{ if .Values.shards }}sharded{{ else }}{{ .Values.topology }}{{ end }}
            {{- if eq .Values.topology "sentinel" }}
            - --sentinel-port=26379
            {{- end }}
            {{- if .Values.clientTLS.existingSecret }}
            - --tls-cert=/run/troupe/tls/tls.crt
            - --tls-key=/run/troupe/tls/tls.key
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: peer, containerPort: 16379}
            - {name: http, containerPort: 8080}
            {{- if eq .Values.topology "sentinel" }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          # Machines keep sending new connections to a deleted pod until they learn of the deletion.
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ quote .Values.shutdownDelaySeconds }}]}
          # A node verifies its files before it opens its ports.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An election does not last long enough to take the pods out of the Service.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 4
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/troupe}
            - {name: peers, mountPath: /run/troupe/peers, readOnly: true}
            - {name: password, mountPath: /run/troupe/password, readOnly: true}
            {{- if .Values.clientTLS.existingSecret }}
            - {name: tls, mountPath: /run/troupe/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      volumes:
        - name: peers
          {{- if .Values.peerCertificates.certManager }}
          projected:
            defaultMode: 0440
            sources:
              {{- range $ordinal, $pod := splitList " " (include "troupe.possiblePods" $group) }}
              - secret:
                  name: {{ $pod }}-peer
                  items:
                    - {key: tls.crt, path: {{ $pod }}.pem}
                    - {key: tls.key, path: {{ $pod }}.key}
                    {{- if eq $ordinal 0 }}
                    - {key: ca.crt, path: ca.pem}
                    {{- end }}
              {{- end }}
          {{- else }}
          secret:
            secretName: {{ .Values.peerCertificates.existingSecret | default (print $group "-peers") }}
            defaultMode: 0440
          {{- end }}
        - name: password
          secret: {secretName: {{ include "troupe.passwordSecret" . }}, defaultMode: 0440}
        {{- with .Values.clientTLS.existingSecret }}
        - name: tls
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "troupe.claimSpec" .Values.storage | nindent 8 }}
{{- end }}
{{- end }}
