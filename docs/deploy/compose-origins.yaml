# The peers' configuration in docker-compose.yaml. Each address of the name is an origin.
origins:
  - {id: srs, address: srs, rtmp: ["1935"], http: ["8080"], api: ["1985"], srt: ["10080"], rtc: ["8000"]}
origin-max-connections: 1000 # as in srs.conf
private-origins: true # only the peers share a network with them
