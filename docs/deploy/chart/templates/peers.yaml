{{- if and .Values.apiToken (not (kindIs "bool" .Values.apiToken)) }}
{{- fail "apiToken is true or false: put the token itself into the Secret, as api.token" }}
{{- end }}
{{- $name := .Release.Name -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {app: {{ $name }}}
spec:
  clusterIP: None
  # Peers have to meet before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: system-api, port: 12025}
    - {name: cluster, port: 12026}
    - {name: gossip, port: 12027}
    - {name: gossip-udp, port: 12027, protocol: UDP}
---
{{ include "srsx.service" (list . $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
data:
  srsx.yaml: | {{- include "srsx.config" . | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1 # keeps a majority
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.peers.replicas }}
  podManagementPolicy: Parallel # none is ready until the others have started
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- /* A change restarts the peers in turn. */}}
      {{- $checksum := include "srsx.config" . | sha256sum | trunc 16 }}
      {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "12025" "checksum/config" $checksum }}
      {{- include "srsx.podMetadata" (list . .Values.peers $name $annotations) | nindent 6 }}
    spec:
      {{- include "srsx.pod" . | nindent 6 }}
      {{- include "srsx.scheduling" (list . .Values.peers $name) | nindent 6 }}
      containers:
        - {{ include "srsx.container" . | indent 10 | trim }}
            {{- if .Values.apiToken }}
            - {name: PROXY_TOKEN, value: "@/etc/srsx/api.token"}
            - {name: SRSX_TOKEN, value: "@/etc/srsx/api.token"} # for commands by kubectl exec
            {{- end }}
            {{- with .Values.peers.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          args:
            - agent
            - -node=$(NAME)
            - -config=/etc/srsx-config/srsx.yaml
            - {{ include "srsx.publicPorts" . }} # those of the Service; viewers of an edge come back there
            {{- if .Values.service.ports.rtsp }}
            - -rtsp=18554
            - -rtsp-udp=off # a Service has no ranges of ports
            {{- end }}
            # A majority of the peers, so that only one cluster can form.
            - -bootstrap-expect={{ max (min .Values.peers.replicas 3) (min (add1 (div .Values.peers.replicas 2)) 7) }}
            - -retry-join={{ $name }}-peers
            - -encrypt=@/etc/srsx/cluster.key
            - -register-token=@/etc/srsx/register.token # so that no other pod can register as an origin
          resources: {{- toYaml .Values.peers.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/srsx, readOnly: true}
            - {name: config, mountPath: /etc/srsx-config, readOnly: true}
            {{- with .Values.peers.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: secrets
          secret: {secretName: {{ .Values.secret | default $name }}}
        {{- with .Values.peers.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.peers.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.peers.storage }}}
