# What each rule of mpreg-alerts.yml fires on, and what it does not: promtool test rules mpreg-alerts.test.yml

rule_files:
  - mpreg-alerts.yml

evaluation_interval: 1m

tests:
  - name: a node that cannot be scraped for a minute, and one that can
    interval: 1m
    input_series:
      - series: 'up{instance="n1", job="mpreg"}'
        values: '1 1 0x60'
      - series: 'up{instance="n2", job="mpreg"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: MpregNodeDown
      - eval_time: 4m
        alertname: MpregNodeDown
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: critical }
            exp_annotations:
              summary: "n1 cannot be scraped"
              description: "Is the process running, and does its monitoring port answer? Other nodes notice a lost node too: see MpregMembersFailed."

  - name: a node that restarts is scraped again within the minute
    interval: 1m
    input_series:
      - series: 'up{instance="n1", job="mpreg"}'
        values: '1 1 0 1x60'
    alert_rule_test:
      - eval_time: 3m
        alertname: MpregNodeDown
      - eval_time: 4m
        alertname: MpregNodeDown

  - name: no job of that name
    interval: 1m
    input_series:
      - series: 'up{instance="n1", job="other"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 4m
        alertname: MpregNothingScraped
      - eval_time: 6m
        alertname: MpregNothingScraped
        exp_alerts:
          - exp_labels: { job: mpreg, severity: warning }
            exp_annotations:
              summary: "Prometheus scrapes no MPREG node"
              description: "The scrape job must be called mpreg and have targets: see scrape.yml. Without it no other rule here can fire."

  - name: a node that takes no work, longer than a start lasts
    interval: 1m
    input_series:
      - series: 'mpreg_node_ready{instance="n1", job="mpreg"}'
        values: '0 1 0x60'
    alert_rule_test:
      - eval_time: 1m
        alertname: MpregNodeNotReady
      - eval_time: 3m
        alertname: MpregNodeNotReady
      - eval_time: 4m
        alertname: MpregNodeNotReady
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 runs but cannot take work"
              description: "GET /readyz of the node says which part is missing."

  - name: a low health score
    interval: 1m
    input_series:
      - series: 'mpreg_health_score_ratio{instance="n1", job="mpreg"}'
        values: '1 0.5x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregHealthLow
      - eval_time: 6m
        alertname: MpregHealthLow
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: critical }
            exp_annotations:
              summary: "n1 has a health score of 50%"
              description: "GET /metrics/unified of the node says which system fails or is slow."

  - name: alerts of two severities at once are one alert of the node
    interval: 1m
    input_series:
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="info"}'
        values: '4x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="warning"}'
        values: '2x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="error"}'
        values: '1x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="critical"}'
        values: '2x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="emergency"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 0m
        alertname: MpregAlertFiring
      - eval_time: 1m
        alertname: MpregAlertFiring
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 has alerts of severity error or worse: 3"
              description: "GET /alerts of the node lists them."

  - name: warnings alone are for the chat
    interval: 1m
    input_series:
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="info"}'
        values: '4x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="warning"}'
        values: '2x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="error"}'
        values: '0x60'
      - series: 'mpreg_alerts_active{instance="n1", job="mpreg", severity="critical"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: MpregAlertFiring

  - name: an event loop that runs late
    interval: 1m
    input_series:
      - series: 'mpreg_process_event_loop_delay_p99_seconds{instance="n1", job="mpreg"}'
        values: '0.02 0.5x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregEventLoopSlow
      - eval_time: 6m
        alertname: MpregEventLoopSlow
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "The event loop of n1 runs 500ms late"
              description: "A function that computes for long holds up everything else: let it run in a worker thread."

  - name: a process that stands still again and again, and one that was started again
    interval: 1m
    input_series:
      - series: 'mpreg_membership_pauses_total{instance="n1", job="mpreg"}'
        values: '0+1x60'
      - series: 'mpreg_membership_pauses_total{instance="n2", job="mpreg"}'
        values: '90x8 0x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: MpregProcessPauses
      - eval_time: 15m
        alertname: MpregProcessPauses
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 stood still 15 times in 15 minutes"
              description: "Look for a machine short of processor time or memory, or functions that block."

  - name: failing calls on a busy node, and a mistyped one on a quiet node
    interval: 1m
    input_series:
      - series: 'mpreg_system_error_ratio{instance="n1", job="mpreg", system="rpc"}'
        values: '0.25x60'
      - series: 'mpreg_system_requests_per_second{instance="n1", job="mpreg", system="rpc"}'
        values: '20x60'
      - series: 'mpreg_system_error_ratio{instance="n2", job="mpreg", system="rpc"}'
        values: '1x60'
      - series: 'mpreg_system_requests_per_second{instance="n2", job="mpreg", system="rpc"}'
        values: '0.02x60'
    alert_rule_test:
      - eval_time: 4m
        alertname: MpregRpcErrors
      - eval_time: 5m
        alertname: MpregRpcErrors
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, system: rpc, severity: warning }
            exp_annotations:
              summary: "25% of the calls to n1 fail"
              description: "mpreg doctor, or GET /explain/function?name=… of the node, says why a call finds no function."

  - name: slow calls
    interval: 1m
    input_series:
      - series: 'mpreg_system_latency_p95_seconds{instance="n1", job="mpreg", system="rpc"}'
        values: '2x60'
      - series: 'mpreg_system_latency_p95_seconds{instance="n1", job="mpreg", system="queue"}'
        values: '9x60'
    alert_rule_test:
      - eval_time: 9m
        alertname: MpregRpcSlow
      - eval_time: 10m
        alertname: MpregRpcSlow
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, system: rpc, severity: warning }
            exp_annotations:
              summary: "One call in twenty on n1 takes longer than 2s"
              description: "Compare with the event loop delay and the calls waiting for a worker thread."

  - name: refused calls, and a counter that begins anew with its process
    interval: 1m
    input_series:
      - series: 'mpreg_rpc_requests_overloaded_total{instance="n1", job="mpreg"}'
        values: '0+6x60'
      - series: 'mpreg_rpc_requests_overloaded_total{instance="n2", job="mpreg"}'
        values: '70x10 0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregRpcOverloaded
      - eval_time: 7m
        alertname: MpregRpcOverloaded
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 refuses calls because too many are under way"
              description: "Add nodes that offer the same functions, or raise the limit if memory allows."
      - eval_time: 14m
        alertname: MpregRpcOverloaded
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 refuses calls because too many are under way"
              description: "Add nodes that offer the same functions, or raise the limit if memory allows."

  - name: calls lost with their nodes
    interval: 1m
    input_series:
      - series: 'mpreg_rpc_calls_lost_total{instance="n1", job="mpreg"}'
        values: '0x15 0+2x60'
    alert_rule_test:
      - eval_time: 15m
        alertname: MpregCallsLost
      - eval_time: 30m
        alertname: MpregCallsLost
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 lost 28 calls in 15 minutes with the nodes they ran on"
              description: "See which nodes fail: MpregMembersFailed, GET /topology."

  - name: nodes taken for failed, and suspects that recover
    interval: 1m
    input_series:
      - series: 'mpreg_members{instance="n1", job="mpreg", state="alive"}'
        values: '4x60'
      - series: 'mpreg_members{instance="n1", job="mpreg", state="suspect"}'
        values: '2x60'
      - series: 'mpreg_members{instance="n1", job="mpreg", state="failed"}'
        values: '0 2x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregMembersFailed
      - eval_time: 6m
        alertname: MpregMembersFailed
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, state: failed, severity: warning }
            exp_annotations:
              summary: "n1 takes 2 nodes for failed"
              description: "When several nodes say so, the node is gone. When only one does, its links are at fault."

  - name: a node that lost all links, one whose seed never answered, a linked one, and a healthy single node
    interval: 1m
    input_series:
      - series: 'mpreg_peers{instance="n1", job="mpreg"}'
        values: '3 0x60'
      - series: 'mpreg_peer_directory_nodes{instance="n1", job="mpreg"}'
        values: '4x60'
      - series: 'mpreg_dial_targets{instance="n1", job="mpreg"}'
        values: '3x60'
      - series: 'mpreg_peers{instance="n2", job="mpreg"}'
        values: '0x60'
      - series: 'mpreg_peer_directory_nodes{instance="n2", job="mpreg"}'
        values: '1x60'
      - series: 'mpreg_dial_targets{instance="n2", job="mpreg"}'
        values: '1x60'
      - series: 'mpreg_peers{instance="n3", job="mpreg"}'
        values: '3x60'
      - series: 'mpreg_peer_directory_nodes{instance="n3", job="mpreg"}'
        values: '4x60'
      - series: 'mpreg_dial_targets{instance="n3", job="mpreg"}'
        values: '3x60'
      - series: 'mpreg_peers{instance="n4", job="mpreg"}'
        values: '0x60'
      - series: 'mpreg_peer_directory_nodes{instance="n4", job="mpreg"}'
        values: '1x60'
      - series: 'mpreg_dial_targets{instance="n4", job="mpreg"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 1m
        alertname: MpregIsolated
      - eval_time: 3m
        alertname: MpregIsolated
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: critical }
            exp_annotations:
              summary: "n1 is linked to no other node, of 3 it knows or was told to dial"
              description: "Check its network, and the credentials it shows to peers: GET /explain/peer?name=… of the node."
          - exp_labels: { instance: n2, job: mpreg, severity: critical }
            exp_annotations:
              summary: "n2 is linked to no other node, of 1 it knows or was told to dial"
              description: "Check its network, and the credentials it shows to peers: GET /explain/peer?name=… of the node."

  - name: nodes suspected wrongly
    interval: 1m
    input_series:
      - series: 'mpreg_members_recovered_total{instance="n1", job="mpreg"}'
        values: '0+1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregPeerFlapping
      - eval_time: 15m
        alertname: MpregPeerFlapping
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "n1 suspected nodes wrongly 15 times in 15 minutes"
              description: "Packets are lost, or a process pauses: see MpregProcessPauses on all nodes."

  - name: catalogs that keep differing, and a node that compares with nobody
    interval: 1m
    input_series:
      - series: 'mpreg_sync_differences_total{instance="n1", job="mpreg"}'
        values: '0+6x60'
      - series: 'mpreg_sync_rounds_total{instance="n1", job="mpreg"}'
        values: '0+8x60'
      - series: 'mpreg_sync_differences_total{instance="n2", job="mpreg"}'
        values: '0x60'
      - series: 'mpreg_sync_rounds_total{instance="n2", job="mpreg"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: MpregCatalogDiverging
      - eval_time: 31m
        alertname: MpregCatalogDiverging
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "Half the comparisons of n1 with its peers show a difference"
              description: "Somebody keeps changing registrations, or entries are refused: see mpreg_catalog_entries_refused_total."

  - name: routes rejected for two reasons at once, and for one that is harmless
    interval: 1m
    input_series:
      - series: 'mpreg_route_rejections_total{instance="n1", job="mpreg", reason="signature"}'
        values: '0+2x60'
      - series: 'mpreg_route_rejections_total{instance="n1", job="mpreg", reason="policy"}'
        values: '0+3x60'
      - series: 'mpreg_route_rejections_total{instance="n1", job="mpreg", reason="hold_down"}'
        values: '0+50x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregRoutesRejected
      - eval_time: 15m
        alertname: MpregRoutesRejected
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, reason: signature, severity: warning }
            exp_annotations:
              summary: "n1 rejects routes: signature"
              description: "GET /routing/trace?destination=… of the node shows what is held against each route."
          - exp_labels: { instance: n1, job: mpreg, reason: policy, severity: warning }
            exp_annotations:
              summary: "n1 rejects routes: policy"
              description: "GET /routing/trace?destination=… of the node shows what is held against each route."

  - name: publications that wait for slow links
    interval: 1m
    input_series:
      - series: 'mpreg_pubsub_copies_waiting{instance="n1", job="mpreg"}'
        values: '10 2000x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: MpregSubscriberSlow
      - eval_time: 6m
        alertname: MpregSubscriberSlow
        exp_alerts:
          - exp_labels: { instance: n1, job: mpreg, severity: warning }
            exp_annotations:
              summary: "2k publications wait in n1 for slow links"
              description: "Find the slow node: GET /transport/endpoints and GET /metrics/transport."
