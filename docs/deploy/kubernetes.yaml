# Three peers that find each other by the names of a headless service.
#
#   kubectl create secret generic srsx --from-literal=cluster.key="$(srsx keygen)"
#   kubectl apply -f kubernetes.yaml
#
# A pod that returns with an empty volume replaces its predecessor, and is ready when it votes.
# Origins register at http://srsx-peers:12025/api/v1/srs/register.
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
  type: LoadBalancer
  externalTrafficPolicy: Local # clients keep their addresses
  selector: {app: srsx}
  ports:
    - {name: rtmp, port: 1935, targetPort: rtmp}
    - {name: http, port: 80, targetPort: http}
    - {name: api, port: 1985, targetPort: api}
---
apiVersion: v1
kind: Service
metadata:
  name: srsx-udp # many load balancers take one protocol each
  labels: {app: srsx}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  sessionAffinity: ClientIP # SRT's packets must all reach one peer
  selector: {app: srsx}
  ports:
    - {name: srt, port: 10080, targetPort: srt, protocol: UDP}
    - {name: rtc, port: 18000, targetPort: rtc, protocol: UDP}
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
          image: srsx:latest
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - -node=$(NAME)
            - -advertise=$(IP) # the name of a pod is not known yet when it starts
            - -bootstrap-expect=3
            - -retry-join=srsx-peers
            - -encrypt=@/etc/srsx/cluster.key
          env:
            - name: NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            # Where browsers reach the media port: the address of srsx-udp, once it has one.
            # - {name: PROXY_RTC_CANDIDATE, value: "203.0.113.7"}
          ports:
            - {name: rtmp, containerPort: 11935}
            - {name: http, containerPort: 18080}
            - {name: api, containerPort: 11985}
            - {name: rtc, containerPort: 18000, protocol: UDP}
            - {name: srt, containerPort: 20080, protocol: UDP}
            - {name: system-api, containerPort: 12025}
            - {name: cluster, containerPort: 12026}
            - {name: gossip, containerPort: 12027}
          readinessProbe:
            httpGet: {path: /readyz, port: system-api}
            periodSeconds: 2
            failureThreshold: 1
          livenessProbe:
            httpGet: {path: /livez, port: system-api}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: "1", memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/srsx, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: srsx}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
