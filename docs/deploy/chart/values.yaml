image:
  repository: srsx
  tag: "" # default: the chart's appVersion. Quote a tag such as 1.10, which YAML reads as 1.1.
  pullPolicy: IfNotPresent
  pullSecrets: []

# The Secret with cluster.key and register.token, and with edge.token if there are edges. Default: the name of the release.
secret: ""

# true: that Secret also has api.token, with which commands and the console work from outside a peer's pod.
apiToken: false

# These apply to all pods. The same key under peers, edges or origins.srs replaces the value there.
nodeSelector: {}
tolerations: []
affinity: {} # without a podAntiAffinity, pods of one kind prefer different nodes
topologySpreadConstraints: []
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}

# The Services of the peers and of the edges.
service:
  type: LoadBalancer
  annotations: {}
  # Add rtsp: 8554 for RTSP by TCP. With SRS as the origin, it plays at the edges, and at peers with role: both in peers.config.
  ports: {rtmp: 1935, http: 80, api: 1985, srt: 10080}

peers:
  replicas: 3
  storage: 2Gi
  storageClass: "" # default: that of the cluster. Kubernetes refuses a change after the installation.
  # edges and origins.srs take these three too.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  resources:
    requests: {cpu: 100m, memory: 128Mi} # for a trial; raise them with the load
    limits: {memory: 2Gi}
  # More keys of srsx.yaml, such as access and hooks. If browsers reach WebRTC's media at another address than the
  # page, set rtc-candidate. Do not set advertise: WebRTC would offer only that address.
  config: {}

# Edges serve viewers at a Service of their own, and ask the peers about each client.
edges:
  replicas: 0
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 2Gi}

origins:
  # Origins that exist, as entries of the section origins: {id: a, address: 10.0.0.5, rtmp: 1935, http: 8080}
  # Let only the peers reach them, and then set private-origins: true in peers.config.
  existing: []
  # Origins that the chart starts. 0 starts none. A NetworkPolicy lets only the peers reach them.
  srs:
    replicas: 2
    image: ossrs/srs:6
    conf: "" # default: files/srs.conf. Keep its ports.
    maxConnections: 1000 # as in that file
    resources:
      requests: {cpu: 100m, memory: 128Mi} # under load SRS uses one core, and no more
      limits: {memory: 2Gi}
