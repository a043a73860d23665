{{/* The release srsx has the names of kubernetes.yaml. */}}
{{- define "srsx.srsName" -}}
{{ ternary "srs" (printf "%s-srs" .Release.Name) (eq .Release.Name "srsx") }}
{{- end }}

{{- define "srsx.publicPorts" -}}
{{ with .Values.service.ports }}-public-ports=rtmp={{ .rtmp }},http={{ .http }},srt={{ .srt }}{{ with .rtsp }},rtsp={{ . }}{{ end }}{{ end }}
{{- end }}

{{/* The Service for clients. Its argument is a list: the context, and the name of the pods. */}}
{{- define "srsx.service" -}}
{{- $service := (first .).Values.service -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ last . }}
  labels: {app: {{ last . }}}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # TCP and UDP share one address, because WebRTC sends its media to the address that the client has used.
  # If your load balancer takes only one protocol, make two services and set rtc-candidate.
  type: {{ $service.type }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: Local # clients keep their addresses
  {{- end }}
  selector: {app: {{ last . }}}
  ports:
    - {name: rtmp, port: {{ $service.ports.rtmp }}, targetPort: rtmp}
    - {name: http, port: {{ $service.ports.http }}, targetPort: http}
    - {name: api, port: {{ $service.ports.api }}, targetPort: api}
    {{- if ne (int $service.ports.api) 11985 }}
    - {name: player-api, port: 11985, targetPort: api} # the player page uses the peer's own port
    {{- end }}
    - {name: srt, port: {{ $service.ports.srt }}, targetPort: srt, protocol: UDP}
    {{- with $service.ports.rtsp }}
    - {name: rtsp, port: {{ . }}, targetPort: rtsp}
    {{- end }}
    - {name: rtc, port: 18000, targetPort: rtc, protocol: UDP}
    - {name: rtc-tcp, port: 18000, targetPort: rtc-tcp}
{{- end }}

{{/* The next two take a list: the context, the values of one kind of pod, and its name. */}}

{{/* Where pods run, and as what. Without a podAntiAffinity, those of one kind prefer different nodes. */}}
{{- define "srsx.scheduling" -}}
{{- $all := (first .).Values }}
{{- $own := index . 1 -}}
affinity:
  {{- with $own.affinity | default $all.affinity }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if not (hasKey ($own.affinity | default $all.affinity | default dict) "podAntiAffinity") }}
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app: {{ last . }}}
  {{- end }}
{{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "serviceAccountName" }}
{{- with get $own $key | default (get $all $key) }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- with $all.image.pullSecrets | default $all.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The labels and annotations of pods. A fourth entry has the chart's own annotations. */}}
{{- define "srsx.podMetadata" -}}
{{- $all := (first .).Values }}
{{- $own := index . 1 -}}
labels:
  {{- range $key, $value := merge (dict "app" (index . 2)) ($own.podLabels | default $all.podLabels | default dict) }}
  {{ $key }}: {{ include "srsx.text" $value | quote }}
  {{- end }}
annotations:
  {{- range $key, $value := mergeOverwrite (last .) ($own.podAnnotations | default $all.podAnnotations | default dict) }}
  {{ $key }}: {{ include "srsx.text" $value | quote }}
  {{- end }}
{{- end }}

{{/* A value as text. Helm would write the number 20270102 as 2.0270102e+07. */}}
{{- define "srsx.text" -}}
{{ ternary . (toJson .) (kindIs "string" .) }}
{{- end }}

{{/* What the pods of peers and of edges have in common. */}}
{{- define "srsx.pod" -}}
terminationGracePeriodSeconds: 40 # above PROXY_FORCE_QUIT_TIMEOUT
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "srsx.container" -}}
name: srsx
image: {{ .Values.image.repository }}:{{ include "srsx.text" (.Values.image.tag | default .Chart.AppVersion) }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
ports:
  - {name: rtmp, containerPort: 11935}
  - {name: http, containerPort: 18080}
  - {name: api, containerPort: 11985}
  - {name: rtc, containerPort: 18000, protocol: UDP}
  - {name: rtc-tcp, containerPort: 18000}
  - {name: srt, containerPort: 20080, protocol: UDP}
  {{- if .Values.service.ports.rtsp }}
  - {name: rtsp, containerPort: 18554}
  {{- end }}
  - {name: system-api, containerPort: 12025}
  - {name: cluster, containerPort: 12026}
  - {name: gossip, containerPort: 12027}
readinessProbe:
  # Without a majority, the remaining peers stay in the Service and serve the running streams.
  httpGet: {path: "/readyz?degraded=true", port: system-api}
  periodSeconds: 2
  failureThreshold: 1
livenessProbe:
  httpGet: {path: /livez, port: system-api}
  periodSeconds: 10
  failureThreshold: 6
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- /* It comes last, so that the caller can add to it. */}}
env:
  - name: NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
{{- end }}

{{/* srsx.yaml of the peers. Each address of the name of the chart's SRS is an origin. */}}
{{- define "srsx.config" -}}
{{- $config := deepCopy .Values.peers.config }}
{{- $origins := concat ($config.origins | default list) .Values.origins.existing }}
{{- if .Values.origins.srs.replicas }}
{{- $ports := dict "rtmp" 1935 "http" 8080 "api" 1985 "srt" 10080 "rtc" 8000 }}
{{- $srs := dict "id" "srs" "address" (include "srsx.srsName" .) "max_connections" .Values.origins.srs.maxConnections }}
{{- /* The NetworkPolicy covers only the chart's SRS. */}}
{{- if not (or $origins (hasKey $config "private-origins")) }}{{ $_ := set $config "private-origins" true }}{{ end }}
{{- $origins = append $origins (merge $srs $ports) }}
{{- end }}
{{- if .Values.edges.replicas }}
{{- $token := dict "name" "edges" "role" "edge" "token" "@/etc/srsx/edge.token" }}
{{- $_ := set $config "tokens" (append ($config.tokens | default list) $token) }}
{{- end }}
{{- set $config "origins" $origins | toYaml }}
{{- end }}
