# Three peers in front of two SRS origins. Generated from the folder chart by: go test -C test/deploy -update
# First bring the image into your cluster: see docs/deploy/README.md, "The image in Kubernetes".
#
#   kubectl create secret generic srsx --from-literal=cluster.key="$(srsx keygen)" --from-literal=register.token="$(openssl rand -hex 16)"
#   kubectl apply -f kubernetes.yaml
#   kubectl exec srsx-0 -- /srsx origin list
#   kubectl get service srsx    # then publish to rtmp://EXTERNAL-IP/live/NAME, and open http://EXTERNAL-IP/
#
# A peer that returns with an empty volume replaces its predecessor, and is ready when it votes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: srs
  labels: {app: srs}
spec:
  # Whoever reaches SRS can play and publish without a key, so only the peers may.
  podSelector:
    matchLabels: {app: srs}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: srsx}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: srsx
spec:
  maxUnavailable: 1 # keeps a majority
  selector:
    matchLabels: {app: srsx}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: srs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: srs}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: srsx
  labels: {app: srsx}
data:
  srsx.yaml: |
    origins:
    - address: srs
      api: 1985
      http: 8080
      id: srs
      max_connections: 1000
      rtc: 8000
      rtmp: 1935
      srt: 10080
    private-origins: true
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: srs
  labels: {app: srs}
data:
  srs.conf: |
    listen          127.0.0.1:1935;
    max_connections 1000;
    daemon          off;
    srs_log_tank    console;
    http_api {
        enabled on;
        listen  127.0.0.1:1985;
    }
    http_server {
        enabled on;
        listen  127.0.0.1:8080;
        dir     ./objs/nginx/html;
    }
    rtc_server {
        enabled on;
        listen  127.0.0.1:8000;
    }
    srt_server {
        enabled on;
        listen  127.0.0.1:10080;
    }
    vhost __defaultVhost__ {
        play { mw_latency 100; }
        http_remux {
            enabled on;
            mount   [vhost]/[app]/[stream].flv;
            drop_if_not_match off;
        }
        hls {
            enabled      on;
            hls_fragment 2;
            hls_window   30;
        }
        rtc {
            enabled     on;
            rtmp_to_rtc on;
            rtc_to_rtmp on;
        }
        srt { enabled on; srt_to_rtmp on; }
        publish { try_annexb_first off; }
    }
---
apiVersion: v1
kind: Service
metadata:
  name: srsx-peers
  labels: {app: srsx}
spec:
  clusterIP: None
  # Peers have to meet before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {app: srsx}
  ports:
    - {name: system-api, port: 12025}
    - {name: cluster, port: 12026}
    - {name: gossip, port: 12027}
    - {name: gossip-udp, port: 12027, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: srsx
  labels: {app: srsx}
spec:
  # TCP and UDP share one address, because WebRTC sends its media to the address that the client has used.
  # If your load balancer takes only one protocol, make two services and set rtc-candidate.
  type: LoadBalancer
  externalTrafficPolicy: Local # clients keep their addresses
  selector: {app: srsx}
  ports:
    - {name: rtmp, port: 1935, targetPort: rtmp}
    - {name: http, port: 80, targetPort: http}
    - {name: api, port: 1985, targetPort: api}
    - {name: player-api, port: 11985, targetPort: api} # the player page uses the peer's own port
    - {name: srt, port: 10080, targetPort: srt, protocol: UDP}
    - {name: rtc, port: 18000, targetPort: rtc, protocol: UDP}
    - {name: rtc-tcp, port: 18000, targetPort: rtc-tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: srs
  labels: {app: srs}
spec:
  clusterIP: None # the name has the address of each ready pod
  selector: {app: srs}
  ports:
    - {name: rtmp, port: 1935, targetPort: rtmp}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: srs
  labels: {app: srs}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0} # the streams need a pod to move to
  selector:
    matchLabels: {app: srs}
  template:
    metadata:
      labels:
        app: "srs"
      annotations:
        checksum/config: "a0d36d468124d28a"
    spec:
      terminationGracePeriodSeconds: 120 # for the DNS cache to expire, and the streams to move
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: srs}
      containers:
        - name: srs
          image: ossrs/srs:6
          env: # srs.conf has these ports only on loopback
            - {name: SRS_LISTEN, value: "1935"}
            - {name: SRS_HTTP_API_LISTEN, value: "1985"}
            - {name: SRS_HTTP_SERVER_LISTEN, value: "8080"}
            - {name: SRS_RTC_SERVER_LISTEN, value: "8000"}
            - {name: SRS_SRT_SERVER_LISTEN, value: "10080"}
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - {name: config, mountPath: /etc/srs, readOnly: true}
      volumes:
        - name: config
          configMap: {name: srs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: srsx
  labels: {app: srsx}
spec:
  serviceName: srsx-peers
  replicas: 3
  podManagementPolicy: Parallel # none is ready until the others have started
  selector:
    matchLabels: {app: srsx}
  template:
    metadata:
      labels:
        app: "srsx"
      annotations:
        checksum/config: "264245ac5d8b502d"
        prometheus.io/port: "12025"
        prometheus.io/scrape: "true"
    spec:
      terminationGracePeriodSeconds: 40 # above PROXY_FORCE_QUIT_TIMEOUT
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: srsx}
      containers:
        - name: srsx
          image: srsx:0.8.0
          imagePullPolicy: IfNotPresent
          ports:
            - {name: rtmp, containerPort: 11935}
            - {name: http, containerPort: 18080}
            - {name: api, containerPort: 11985}
            - {name: rtc, containerPort: 18000, protocol: UDP}
            - {name: rtc-tcp, containerPort: 18000}
            - {name: srt, containerPort: 20080, protocol: UDP}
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
          env:
            - name: NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          args:
            - agent
            - -node=$(NAME)
            - -config=/etc/srsx-config/srsx.yaml
            - -public-ports=rtmp=1935,http=80,srt=10080 # those of the Service; viewers of an edge come back there
            # A majority of the peers, so that only one cluster can form.
            - -bootstrap-expect=3
            - -retry-join=srsx-peers
            - -encrypt=@/etc/srsx/cluster.key
            - -register-token=@/etc/srsx/register.token # so that no other pod can register as an origin
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/srsx, readOnly: true}
            - {name: config, mountPath: /etc/srsx-config, readOnly: true}
      volumes:
        - name: config
          configMap: {name: srsx}
        - name: secrets
          secret: {secretName: srsx}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
