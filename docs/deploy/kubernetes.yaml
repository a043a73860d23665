# Three peers in front of two SRS origins. Peers find each other, and the origins, by the names of
# headless services. README.md says how to scale both.
# First bring the image into your cluster: see docs/deploy/README.md, "The image in Kubernetes".
#
#   kubectl create secret generic srsx --from-literal=cluster.key="$(srsx keygen)" --from-literal=register.token="$(openssl rand -hex 16)"
#   kubectl apply -f kubernetes.yaml
#   kubectl exec srsx-0 -- /srsx origin list
#   kubectl get service srsx    # then publish to rtmp://EXTERNAL-IP/live/NAME, and open http://EXTERNAL-IP/
#
# A peer that returns with an empty volume replaces its predecessor, and is ready when it votes.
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
  # If your load balancer takes only one protocol, make two services and set PROXY_RTC_CANDIDATE below.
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
kind: ConfigMap
metadata:
  name: srsx
  labels: {app: srsx}
data:
  srsx.yaml: |
    origin-max-connections: 1000 # as in srs.conf below
    origins:
      # Each address of the name is an origin.
      - {id: srs, address: srs, rtmp: ["1935"], http: ["8080"], api: ["1985"], srt: ["10080"], rtc: ["8000"]}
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
      labels: {app: srsx}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "12025"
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
          image: srsx:0.6.0
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - -node=$(NAME)
            - -config=/etc/srsx-config/srsx.yaml
            - -public-ports=rtmp=1935,http=80,srt=10080 # those of the Service; viewers of an edge come back there
            - -bootstrap-expect=3
            - -retry-join=srsx-peers
            - -encrypt=@/etc/srsx/cluster.key
            - -register-token=@/etc/srsx/register.token # so that no other pod can register as an origin
          env:
            - name: NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Where browsers reach the media port, if that is not the address of the page.
            # Do not set -advertise to the pod's address: WebRTC would offer only that.
            # - {name: PROXY_RTC_CANDIDATE, value: "203.0.113.7"}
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
          resources:
            requests: {cpu: 100m, memory: 128Mi} # for a trial; raise them with the load
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
apiVersion: v1
kind: ConfigMap
metadata:
  name: srs
  labels: {app: srs}
data:
  # The file srs.conf next to this one, without its heartbeat.
  srs.conf: |
    listen          1935;
    max_connections 1000;
    daemon          off;
    srs_log_tank    console;
    http_api {
        enabled on;
        listen  1985;
    }
    http_server {
        enabled on;
        listen  8080;
        dir     ./objs/nginx/html;
    }
    rtc_server {
        enabled on;
        listen  8000;
    }
    srt_server {
        enabled on;
        listen  10080;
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
    vhost ts.srsx {
        cluster {
            mode   remote;
            origin 127.0.0.1:1935;
            vhost  default.srsx;
        }
        http_remux {
            enabled on;
            mount   [vhost]/[app]/[stream].ts;
        }
    }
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
      labels: {app: srs}
    spec:
      terminationGracePeriodSeconds: 120 # for the DNS cache to expire, and the streams to move
      containers:
        - name: srs
          image: ossrs/srs:6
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
            requests: {cpu: 100m, memory: 128Mi} # under load SRS uses one core, and no more
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/srs, readOnly: true}
      volumes:
        - name: config
          configMap: {name: srs}
