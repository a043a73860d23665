# Alerts for srsx. For causes and actions see docs/reference/operations.md,
# "At two in the morning". The job name srsx comes from prometheus.yml.
groups:
  - name: srsx
    rules:
      - alert: SrsxPeerGone
        expr: up{job="srsx"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Its clients reconnect to other peers. Is its process running?"

      - alert: SrsxUndecided
        expr: srsx_decisive == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot place new streams"
          description: "It cannot reach a majority of the peers, or Redis. Placed streams continue. srsx members shows the missing peers."

      - alert: SrsxOriginDown
        expr: max by (origin) (srsx_origin_state{state="down"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            origin {{ with printf "srsx_origin_info{origin=%q}" $labels.origin | query }}{{ . | first | label "name" }}{{ else }}{{ $labels.origin }}{{ end }} is down
          description: "Its streams go to other origins. srsx origin list shows what is left."

      - alert: SrsxOriginNotReached
        expr: srsx_ejected_origins > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $value }} origins"
          description: "Other peers may reach them. Check the network; srsx placement explain names the origins."

      - alert: SrsxPoolFull
        expr: max by (pool) (srsx_pool_fullness) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "pool {{ $labels.pool }} is {{ $value | humanizePercentage }} full"
          description: "Add origins, then run srsx rebalance. srsx capacity names the tightest resource."

      # Remove this alert if you run a pool with one origin on purpose.
      - alert: SrsxPoolCannotLoseOrigin
        expr: min by (pool) (srsx_pool_can_lose_origin) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "pool {{ $labels.pool }} cannot lose an origin"
          description: "The others could not carry its streams after a failure or during a drain. Add an origin."

      # It has the rule of srsx status, and names the most frequent reason. A failure counts for a minute, so
      # a single one raises no alert.
      - alert: SrsxClientsNotServed
        expr: >-
          sum(srsx_clients_failed) and
          (sum(srsx_clients_failed{direction="publish"}) or 100 * sum(srsx_clients_failed) >= sum(srsx_clients_served))
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: >-
            clients not served: {{ $value }}, most for the reason {{ with query "topk(1, sum by (reason) (srsx_clients_failed))" }}{{ . | first | label "reason" }}{{ end }}
          description: "srsx status gives an example and the next step."

      # Slow viewers are left out, because they are common and mostly not the operator's to mend.
      - alert: SrsxStreamsInTrouble
        expr: sum by (verdict) (srsx_streams_by_health{verdict!~"ok|unmeasured|viewers-slow"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "streams in trouble with {{ $labels.verdict }}: {{ $value }}"
          description: "srsx stream health -trouble lists them, and srsx stream inspect gives the next step."

      - alert: SrsxSlowPlacements
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(srsx_placement_acquire_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits {{ $value | humanizeDuration }} for a placement"
          description: "One new session in a hundred waits this long. Check the disks, the network and for hung origins."

      - alert: SrsxNoDescriptors
        expr: rate(srsx_accept_errors_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot accept connections at {{ $labels.listener }}"
          description: "It is probably out of file descriptors. Raise LimitNOFILE of the service."

      # Lower the 7 days if your certificates last less than a month.
      - alert: SrsxCertificateExpires
        expr: srsx_certificate_expiry_seconds - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} at {{ $labels.instance }} has less than 7 days left"
          description: "Renew the file. With -acme, the log has the reason: no certificate from ACME."

      - alert: SrsxConfigDiffers
        expr: max by (member) (srsx_config_drift) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the configuration of {{ $labels.member }} differs from the other peers"
          description: "srsx doctor names the sections."

      - alert: SrsxReloadFailed
        expr: srsx_config_reload_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused its configuration file"
          description: "It keeps the old rules, and may fail to start again. srsx doctor has the error."

      - alert: SrsxConfigMissing
        expr: srsx_config_missing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses all clients"
          description: "It lacks the shared configuration. srsx doctor says why."

      - alert: SrsxChannelOffAir
        expr: srsx_channels{state="off-air"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "channels off air at {{ $labels.instance }}: {{ $value }}"
          description: "No input is healthy, or no origin takes the stream. srsx channel list gives the reason."

      # Remove this alert if your encoders send only during a show.
      - alert: SrsxChannelInputFailed
        expr: sum by (instance) (srsx_channel_inputs{state=~"down|impaired"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "failed inputs of channels at {{ $labels.instance }}: {{ $value }}"
          description: "A channel runs on its backup, or has lost that backup. srsx channel inspect shows each input."

      - alert: SrsxChannelOutputDown
        expr: srsx_channel_outputs{state="down"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "outputs that are down at {{ $labels.instance }}: {{ $value }}"
          description: "Their servers get no media. srsx doctor names each output and the reason."

      - alert: SrsxEdgeUnlinked
        expr: srsx_upstream_linked == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "edge {{ $labels.instance }} has no link to upstream"
          description: "It cannot ask whether new clients are allowed. Check its token and the network; its log has the reason."
