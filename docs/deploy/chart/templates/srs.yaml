{{- if .Values.origins.srs.replicas }}
{{- $name := include "srsx.srsName" . }}
{{- /* files/srs.conf is docs/deploy/srs.conf without its heartbeat. */}}
{{- $conf := .Values.origins.srs.conf | default (.Files.Get "files/srs.conf") | trim -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  clusterIP: None # the name has the address of each ready pod
  selector: {app: {{ $name }}}
  ports:
    - {name: rtmp, port: 1935, targetPort: rtmp}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  # Whoever reaches SRS can play and publish without a key, so only the peers may.
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: {{ .Release.Name }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
data:
  srs.conf: | {{- $conf | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  replicas: {{ .Values.origins.srs.replicas }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0} # the streams need a pod to move to
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- $annotations := dict "checksum/config" (sha256sum $conf | trunc 16) }}
      {{- include "srsx.podMetadata" (list . .Values.origins.srs $name $annotations) | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: 120 # for the DNS cache to expire, and the streams to move
      {{- include "srsx.scheduling" (list . .Values.origins.srs $name) | nindent 6 }}
      containers:
        - name: srs
          image: {{ .Values.origins.srs.image }}
          env: # srs.conf has these ports only on loopback
            - {name: SRS_LISTEN, value: "1935"}
            - {name: SRS_HTTP_API_LISTEN, value: "1985"}
            - {name: SRS_HTTP_SERVER_LISTEN, value: "8080"}
            - {name: SRS_RTC_SERVER_LISTEN, value: "8000"}
            - {name: SRS_SRT_SERVER_LISTEN, value: "10080"}
            {{- with .Values.origins.srs.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          command: [./objs/srs, -c, /etc/srs/srs.conf]
          ports:
            - {name: rtmp, containerPort: 1935}
            - {name: http, containerPort: 8080}
            - {name: api, containerPort: 1985}
            - {name: rtc, containerPort: 8000, protocol: UDP}
            - {name: srt, containerPort: 10080, protocol: UDP}
          lifecycle:
            # A terminating pod leaves DNS, so the peers drain it. This waits until it has no publisher.
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    streams() {
                      exec 3<>/dev/tcp/127.0.0.1/1985
                      printf 'GET /api/v1/streams/?count=10000 HTTP/1.1\r\nHost: srs\r\nConnection: close\r\n\r\n' >&3
                      timeout 2 cat <&3
                    }
                    while streams | grep -q '"active":true'; do sleep 1; done
          readinessProbe:
            httpGet: {path: /api/v1/versions, port: api}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe: # restarts an SRS whose HTTP port has fallen silent
            httpGet: {path: /api/v1/versions, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.origins.srs.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/srs, readOnly: true}
            {{- with .Values.origins.srs.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.origins.srs.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
