# Configuration of srsx. Every key is optional. Remove the "#" to use a line.
#
#   check it:   srsx agent -check -config /etc/srsx/srsx.yaml
#   apply it:   systemctl reload srsx    (the log names changes that need a restart)
#   all keys:   srsx agent -h            (each flag is also a key)

# Ports for clients: a port, ip:port, or off. These are the defaults.
#rtmp: 11935
#http: 18080        # player page, HTTP-FLV, HTTP-TS, HLS
#api: 11985         # WHIP, WHEP and SRS's HTTP API
#rtc: 18000         # WebRTC media, UDP and TCP
#srt: 20080         # UDP
#rtsp: off          # such as 8554; clients that use UDP also need the ports of rtsp-udp

# WHIP encoders stay connected when their origin is drained or dies.
# Turn this off if a load balancer may send an encoder's UDP to another peer than its HTTP.
whip-terminate: true

# Console, metrics and heartbeats. Keep this port off the internet.
#system-api: 12025

# The console and the commands need this token from other hosts.
# "@FILE" reads a secret from a file. The user srsx must be able to read it.
#token: "@/etc/srsx/token"

# SRS registers by its heartbeat: "srsx origin list" prints the block for srs.conf.
# An origin on another host needs this token.
#register-token: "@/etc/srsx/register-token"

# max_connections of the shipped srs.conf. Change both together: the peers refuse clients beyond it. 0: no limit.
origin-max-connections: 1000

# Only the peers may reach the origins. Set this if a firewall of your own sees to that, in place of origin.nft.
#private-origins: true

# Origins that send no heartbeat.
#origins:
#- id: nginx-1
#  rtmp: 10.0.0.5:1935
#  http: 10.0.0.5:8080

# Publishers need a key: rtmp://HOST:11935/live/cam?key=KEY
#access:
#  publish:
#  - keys: "@/etc/srsx/publish.key"

# Networks to which the player page lists the live streams, besides this host.
#player-list: 192.168.0.0/16

# RTMPS and HTTPS, on the same ports.
#cert: /etc/srsx/fullchain.pem
#cert-key: /etc/srsx/privkey.pem

# A cluster of three peers that start together: the same three lines on each. Make the key with "srsx keygen".
# For two hosts, and for one address in front of them, follow docs/guides/hosts.md.
#bootstrap-expect: 3
#retry-join: [peer1, peer2, peer3]
#encrypt: "@/etc/srsx/cluster.key"

#log-level: info
