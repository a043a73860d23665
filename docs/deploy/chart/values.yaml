image:
  repository: srsx
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# The Secret with cluster.key and register.token, and with edge.token if there are edges. Default: the name of the release.
secret: ""

# The Services of the peers and of the edges.
service:
  type: LoadBalancer
  annotations: {}
  ports: {rtmp: 1935, http: 80, api: 1985, srt: 10080}

peers:
  replicas: 3
  storage: 2Gi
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
  existing: []
  # Origins that the chart starts. 0 starts none.
  srs:
    replicas: 2
    image: ossrs/srs:6
    conf: "" # default: files/srs.conf. Keep its ports.
    maxConnections: 1000 # as in that file
    resources:
      requests: {cpu: 100m, memory: 128Mi} # under load SRS uses one core, and no more
      limits: {memory: 2Gi}
