{{- if .Values.edges.replicas }}
{{- $name := printf "%s-edge" .Release.Name -}}
{{ include "srsx.service" (list . $name) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  replicas: {{ .Values.edges.replicas }}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "12025" }}
      {{- include "srsx.podMetadata" (list . .Values.edges $name $annotations) | nindent 6 }}
    spec:
      {{- include "srsx.pod" . | nindent 6 }}
      {{- include "srsx.scheduling" (list . .Values.edges $name) | nindent 6 }}
      containers:
        - {{ include "srsx.container" . | indent 10 | trim }}
            {{- with .Values.edges.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          args:
            - agent
            - -node=$(NAME)
            - -role=edge
            - {{ include "srsx.publicPorts" . }}
            {{- if .Values.service.ports.rtsp }}
            - -rtsp=18554
            - -rtsp-udp=off # a Service has no ranges of ports
            {{- end }}
            - -upstream={{ .Release.Name }}-peers{{ if .Values.service.ports.rtsp }}?rtsp=18554{{ end }}
            - -upstream-token=@/etc/srsx/edge.token
          resources: {{- toYaml .Values.edges.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/srsx, readOnly: true}
            {{- with .Values.edges.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: data
          emptyDir: {}
        - name: secrets
          secret:
            secretName: {{ .Values.secret | default .Release.Name }}
            items: [{key: edge.token, path: edge.token}] # an edge gets no other secret
        {{- with .Values.edges.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
