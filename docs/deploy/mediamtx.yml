# MediaMTX as an origin for srsx. All other settings keep their defaults, also the ports.
# Set the password, add the addresses of the peers to both lists ips, and start it: mediamtx mediamtx.yml

# The peers ask the Control API for the version, and for the streams that this origin has.
api: yes

# For RTSP, give the peers -rtsp, and this origin's entry rtsp: [8554]. They use only TCP here.
#rtspTransports: [tcp]

# Only these addresses get in, at any port. The peers check the clients.
authInternalUsers:
  - user: any
    ips: [127.0.0.1, "::1"]
    permissions: [{action: publish}, {action: read}]
  # The peers need this login in api_auth. MediaMTX does not start until you set the password.
  - user: srsx
    pass: "SET A PASSWORD"
    ips: [127.0.0.1, "::1"]
    permissions: [{action: api}]

# With this, HLS does not pause in a drain, and follows a stream to SRS or nginx-rtmp. It turns off low-latency HLS.
#hlsVariant: mpegts

# With the default of 7, an HLS viewer loses media after a pause of 14 s, if a key frame comes every 2 s.
#hlsSegmentCount: 15

paths:
  all_others:
