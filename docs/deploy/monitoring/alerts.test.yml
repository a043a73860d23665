# promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  # A majority is lost for two minutes: an election of 15 seconds does not alert.
  - interval: 15s
    input_series:
      - series: 'srsx_decisive{instance="peer1"}'
        values: "1x3 0 1x8 0x8 1x20"
    alert_rule_test:
      - {eval_time: 75s, alertname: SrsxUndecided}
      - eval_time: 255s
        alertname: SrsxUndecided
        exp_alerts:
          - exp_labels: {severity: critical, instance: peer1}
            exp_annotations:
              summary: "peer1 cannot place new streams"
              description: "It cannot reach a majority of the peers, or Redis. Placed streams continue. srsx members shows the missing peers."
      - {eval_time: 6m, alertname: SrsxUndecided}

  # An origin that three peers see down is one alert, and a draining one none.
  - interval: 15s
    input_series:
      - series: 'srsx_origin_state{instance="peer1", origin="a", state="down"}'
        values: "0x4 1x20"
      - series: 'srsx_origin_state{instance="peer2", origin="a", state="down"}'
        values: "0x4 1x20"
      - series: 'srsx_origin_info{instance="peer1", origin="a", name="origin-1"}'
        values: "1x24"
      - series: 'srsx_origin_state{instance="peer1", origin="b", state="draining"}'
        values: "1x24"
    alert_rule_test:
      - eval_time: 4m
        alertname: SrsxOriginDown
        exp_alerts:
          - exp_labels: {severity: warning, origin: a}
            exp_annotations:
              summary: "origin origin-1 is down"
              description: "Its streams go to other origins. srsx origin list shows what is left."

  # A pool that two peers report is one alert. A short drain is none.
  - interval: 1m
    input_series:
      - series: 'srsx_pool_fullness{instance="peer1", pool="big"}'
        values: "0.85x30"
      - series: 'srsx_pool_fullness{instance="peer2", pool="big"}'
        values: "0.84x30"
      - series: 'srsx_pool_fullness{instance="peer1", pool="*"}'
        values: "0.5x30"
      - series: 'srsx_pool_can_lose_origin{instance="peer1", pool="big"}'
        values: "0x30"
      - series: 'srsx_pool_can_lose_origin{instance="peer1", pool="*"}'
        values: "1x14 0x15"
    alert_rule_test:
      - eval_time: 20m
        alertname: SrsxPoolFull
        exp_alerts:
          - exp_labels: {severity: warning, pool: big}
            exp_annotations:
              summary: "pool big is 85% full"
              description: "Add origins, then run srsx rebalance. srsx capacity names the tightest resource."
      - eval_time: 20m
        alertname: SrsxPoolCannotLoseOrigin
        exp_alerts:
          - exp_labels: {severity: warning, pool: big}
            exp_annotations:
              summary: "pool big cannot lose an origin"
              description: "The others could not carry its streams after a failure or during a drain. Add an origin."

  # Stalling encoders at two peers are one alert. One short stutter and slow viewers are none.
  - interval: 30s
    input_series:
      - {series: 'srsx_streams_by_health{instance="peer1", verdict="encoder-stalls"}', values: "1x10"}
      - {series: 'srsx_streams_by_health{instance="peer2", verdict="encoder-stalls"}', values: "2x10"}
      - {series: 'srsx_streams_by_health{instance="peer1", verdict="origin-slow"}', values: "0x6 1 1 0 0"}
      - {series: 'srsx_streams_by_health{instance="peer1", verdict="viewers-slow"}', values: "4x10"}
      - {series: 'srsx_streams_by_health{instance="peer1", verdict="ok"}', values: "50x10"}
    alert_rule_test:
      - eval_time: 4m
        alertname: SrsxStreamsInTrouble
        exp_alerts:
          - exp_labels: {severity: warning, verdict: encoder-stalls}
            exp_annotations:
              summary: "streams in trouble with encoder-stalls: 3"
              description: "srsx stream health -trouble lists them, and srsx stream inspect gives the next step."

  # A few viewers of a crowd do not alert. An encoder does, and so do more viewers.
  - interval: 1m
    input_series:
      - series: 'srsx_clients_served{instance="peer1"}'
        values: "1000x20"
      - series: 'srsx_clients_failed{instance="peer1", direction="play", outcome="cut", reason="moved"}'
        values: "3x12 10x7"
      - series: 'srsx_clients_failed{instance="peer2", direction="publish", outcome="refused", reason="no-room"}'
        values: "_x5 4x4 stale"
    alert_rule_test:
      - {eval_time: 6m, alertname: SrsxClientsNotServed}
      - eval_time: 8m
        alertname: SrsxClientsNotServed
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "clients not served: 7, most for the reason no-room"
              description: "srsx status gives an example and the next step."
      - {eval_time: 11m, alertname: SrsxClientsNotServed}
      - eval_time: 16m
        alertname: SrsxClientsNotServed
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "clients not served: 10, most for the reason moved"
              description: "srsx status gives an example and the next step."

  - interval: 15s
    input_series:
      - series: 'up{job="srsx", instance="peer3"}'
        values: "1x4 0x20"
      - series: 'srsx_ejected_origins{instance="peer1"}'
        values: "0x4 2x40"
      - series: 'srsx_accept_errors_total{instance="peer1", listener="rtmp"}'
        values: "0x8 1+1x30"
      - series: 'srsx_placement_acquire_seconds_bucket{instance="peer1", protocol="rtmp", le="1.0935"}'
        values: "0x60"
      - series: 'srsx_placement_acquire_seconds_bucket{instance="peer1", protocol="rtmp", le="3.2805"}'
        values: "0+10x60"
      - series: 'srsx_placement_acquire_seconds_bucket{instance="peer1", protocol="rtmp", le="+Inf"}'
        values: "0+10x60"
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="SrsxNoDescriptors"}', value: 1}
          - {labels: '{alertname="SrsxOriginNotReached"}', value: 1}
          - {labels: '{alertname="SrsxPeerGone"}', value: 1}
          - {labels: '{alertname="SrsxSlowPlacements"}', value: 1}

  - interval: 1m
    input_series:
      - series: 'srsx_certificate_expiry_seconds{instance="peer1", file="two-days"}'
        values: "172800x90"
      - series: 'srsx_certificate_expiry_seconds{instance="peer1", file="a-month"}'
        values: "2592000x90"
    promql_expr_test:
      - expr: count by (alertname, file) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="SrsxCertificateExpires", file="two-days"}', value: 1}

  # A peer that two others see as different is one alert.
  - interval: 1m
    input_series:
      - {series: 'srsx_config_drift{instance="peer1", member="peer3"}', values: "1x20"}
      - {series: 'srsx_config_drift{instance="peer2", member="peer3"}', values: "1x20"}
      - {series: 'srsx_config_drift{instance="peer2", member="peer2"}', values: "0x20"}
      - {series: 'srsx_config_reload_failed{instance="peer3"}', values: "1x20"}
      - {series: 'srsx_config_missing{instance="peer4"}', values: "1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="SrsxConfigDiffers"}', value: 1}
          - {labels: '{alertname="SrsxReloadFailed"}', value: 1}
          - {labels: '{alertname="SrsxConfigMissing"}', value: 1}

  # The instance "good" has an idle channel, an output that reconnects, and a link that returns.
  - interval: 1m
    input_series:
      - {series: 'srsx_channels{instance="bad", state="off-air"}', values: "1x20"}
      - {series: 'srsx_channel_inputs{instance="bad", state="impaired"}', values: "1x20"}
      - {series: 'srsx_channel_outputs{instance="bad", state="down"}', values: "1x20"}
      - {series: 'srsx_upstream_linked{instance="bad"}', values: "0x20"}
      - {series: 'srsx_channels{instance="good", state="idle"}', values: "1x20"}
      - {series: 'srsx_channel_inputs{instance="good", state="idle"}', values: "1x20"}
      - {series: 'srsx_channel_outputs{instance="good", state="down"}', values: "0x14 1 0x4"}
      - {series: 'srsx_upstream_linked{instance="good"}', values: "1x14 0 1x4"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="SrsxChannelInputFailed", instance="bad"}', value: 1}
          - {labels: '{alertname="SrsxChannelOffAir", instance="bad"}', value: 1}
          - {labels: '{alertname="SrsxChannelOutputDown", instance="bad"}', value: 1}
          - {labels: '{alertname="SrsxEdgeUnlinked", instance="bad"}', value: 1}
