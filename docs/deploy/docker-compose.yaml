# Three peers in front of two SRS origins, on one host. Each peer publishes its own ports,
# and any of them serves any stream. README.md says how to scale both.
#
#   docker build -f docs/deploy/Dockerfile -t srsx .
#   docker run --rm srsx keygen > docs/deploy/cluster.key
#   docker run --rm srsx keygen > docs/deploy/token
#   docker compose -f docs/deploy/docker-compose.yaml up
#
# Publish to rtmp://127.0.0.1:11935/live/NAME, and open http://127.0.0.1:18080/.
# To a container, the host is a remote client, so the console at http://127.0.0.1:12025/
# asks for the token, and commands need it: srsx members -token @docs/deploy/token
x-peer: &peer
  image: srsx
  build: {context: ../.., dockerfile: docs/deploy/Dockerfile}
  command: [agent, -config, /etc/srsx.yaml, -bootstrap-expect, "3", -retry-join, "peer1,peer2,peer3", -encrypt, "@/run/secrets/cluster.key", -token, "@/run/secrets/token"]
  configs: [{source: origins, target: /etc/srsx.yaml}]
  secrets: [cluster.key, token]
  networks: [default, origins]
  restart: unless-stopped
  stop_grace_period: 40s # above PROXY_FORCE_QUIT_TIMEOUT
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck: {test: [CMD, /srsx, members], interval: 10s, timeout: 5s}

services:
  peer1:
    <<: *peer
    hostname: peer1
    volumes: ["peer1:/data"]
    environment: {PROXY_RTC_CANDIDATE: "127.0.0.1:18001"} # where browsers reach its media
    ports: ["11935:11935", "18080:18080", "11985:11985", "18001:18000", "18001:18000/udp", "20080:20080/udp", "127.0.0.1:12025:12025"]
  peer2:
    <<: *peer
    hostname: peer2
    volumes: ["peer2:/data"]
    environment: {PROXY_RTC_CANDIDATE: "127.0.0.1:18002", PROXY_PUBLIC_PORTS: "rtmp=11936,http=18081,api=11986,srt=20081"}
    ports: ["11936:11935", "18081:18080", "11986:11985", "18002:18000", "18002:18000/udp", "20081:20080/udp"]
  peer3:
    <<: *peer
    hostname: peer3
    volumes: ["peer3:/data"]
    environment: {PROXY_RTC_CANDIDATE: "127.0.0.1:18003", PROXY_PUBLIC_PORTS: "rtmp=11937,http=18082,api=11987,srt=20082"}
    ports: ["11937:11935", "18082:18080", "11987:11985", "18003:18000", "18003:18000/udp", "20082:20080/udp"]
  srs:
    image: ossrs/srs:6
    command: [./objs/srs, -c, /etc/srs.conf]
    configs: [{source: srs, target: /etc/srs.conf}]
    # Whoever reaches SRS can play and publish without a key. So give it no other network, and publish none of its ports.
    networks: [origins]
    environment:
      SRS_HEARTBEAT_ENABLED: "off" # the peers find each replica by the service's name
      # srs.conf has these ports only on loopback.
      SRS_LISTEN: "1935"
      SRS_HTTP_API_LISTEN: "1985"
      SRS_HTTP_SERVER_LISTEN: "8080"
      SRS_RTC_SERVER_LISTEN: "8000"
      SRS_SRT_SERVER_LISTEN: "10080"
    deploy: {replicas: 2}
    restart: unless-stopped

networks:
  origins: {internal: true} # no route leads in or out

configs:
  origins: {file: compose-origins.yaml}
  srs: {file: srs.conf}

volumes: {peer1: {}, peer2: {}, peer3: {}}

secrets:
  cluster.key: {file: cluster.key}
  token: {file: token}
