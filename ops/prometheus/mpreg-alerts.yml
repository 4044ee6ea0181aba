# Alerting rules for a fabric of MPREG nodes. docs/reference/metrics.md says what each metric means.
# `instance` is one node. Thresholds are starting points: raise or lower them to what your fabric does on a good day.
# Each rule has its tests in mpreg-alerts.test.yml: promtool test rules mpreg-alerts.test.yml

groups:
  - name: mpreg-node
    rules:
      - alert: MpregNodeDown
        expr: up{job="mpreg"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "Is the process running, and does its monitoring port answer? Other nodes notice a lost node too: see MpregMembersFailed."

      - alert: MpregNothingScraped
        expr: absent(up{job="mpreg"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus scrapes no MPREG node"
          description: "The scrape job must be called mpreg and have targets: see scrape.yml. Without it no other rule here can fire."

      - alert: MpregNodeNotReady
        expr: mpreg_node_ready == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs but cannot take work"
          description: "GET /readyz of the node says which part is missing."

      - alert: MpregHealthLow
        expr: mpreg_health_score_ratio < 0.6
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has a health score of {{ $value | humanizePercentage }}"
          description: "GET /metrics/unified of the node says which system fails or is slow."

      - alert: MpregAlertFiring
        # One series for a node: its alerts get the label `severity` of this rule, and two with equal labels would end the evaluation.
        expr: sum without (severity) (mpreg_alerts_active{severity=~"error|critical|emergency"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has alerts of severity error or worse: {{ $value }}"
          description: "GET /alerts of the node lists them."

      - alert: MpregEventLoopSlow
        expr: mpreg_process_event_loop_delay_p99_seconds > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The event loop of {{ $labels.instance }} runs {{ $value | humanizeDuration }} late"
          description: "A function that computes for long holds up everything else: let it run in a worker thread."

      - alert: MpregProcessPauses
        expr: increase(mpreg_membership_pauses_total[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} stood still {{ $value | humanize }} times in 15 minutes"
          description: "Look for a machine short of processor time or memory, or functions that block."

  - name: mpreg-rpc
    rules:
      - alert: MpregRpcErrors
        expr: mpreg_system_error_ratio{system="rpc"} > 0.05 and mpreg_system_requests_per_second{system="rpc"} > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.instance }} fail"
          description: "mpreg doctor, or GET /explain/function?name=… of the node, says why a call finds no function."

      - alert: MpregRpcSlow
        expr: mpreg_system_latency_p95_seconds{system="rpc"} > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "One call in twenty on {{ $labels.instance }} takes longer than {{ $value | humanizeDuration }}"
          description: "Compare with the event loop delay and the calls waiting for a worker thread."

      - alert: MpregRpcOverloaded
        expr: rate(mpreg_rpc_requests_overloaded_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses calls because too many are under way"
          description: "Add nodes that offer the same functions, or raise the limit if memory allows."

      - alert: MpregCallsLost
        expr: increase(mpreg_rpc_calls_lost_total[15m]) > 10
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lost {{ $value | humanize }} calls in 15 minutes with the nodes they ran on"
          description: "See which nodes fail: MpregMembersFailed, GET /topology."

  - name: mpreg-fabric
    rules:
      - alert: MpregMembersFailed
        expr: mpreg_members{state="failed"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value }} nodes for failed"
          description: "When several nodes say so, the node is gone. When only one does, its links are at fault."

      - alert: MpregIsolated
        # The directory holds the node itself; seeds that never answered are in the dial targets only.
        expr: (mpreg_peer_directory_nodes - 1 > 0 or mpreg_dial_targets > 0) and mpreg_peers == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is linked to no other node, of {{ $value }} it knows or was told to dial"
          description: "Check its network, and the credentials it shows to peers: GET /explain/peer?name=… of the node."

      - alert: MpregPeerFlapping
        expr: increase(mpreg_members_recovered_total[15m]) > 10
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} suspected nodes wrongly {{ $value | humanize }} times in 15 minutes"
          description: "Packets are lost, or a process pauses: see MpregProcessPauses on all nodes."

      - alert: MpregCatalogDiverging
        expr: rate(mpreg_sync_differences_total[10m]) / rate(mpreg_sync_rounds_total[10m]) > 0.5
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Half the comparisons of {{ $labels.instance }} with its peers show a difference"
          description: "Somebody keeps changing registrations, or entries are refused: see mpreg_catalog_entries_refused_total."

      - alert: MpregRoutesRejected
        expr: increase(mpreg_route_rejections_total{reason!~"expired|self|loop|stale|hold_down|suppressed"}[15m]) > 20
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rejects routes: {{ $labels.reason }}"
          description: "GET /routing/trace?destination=… of the node shows what is held against each route."

      - alert: MpregSubscriberSlow
        expr: mpreg_pubsub_copies_waiting > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} publications wait in {{ $labels.instance }} for slow links"
          description: "Find the slow node: GET /transport/endpoints and GET /metrics/transport."
