# Alert rules for Prometheus, which reads /metrics of the monitoring port under the job name `nats-streaming`:
#   rule_files: ["alerts.yml"]
# `severity` is `critical` where clients are not served or may lose something, else `warning`.
groups:
  - name: nats-streaming
    rules:
      - alert: StreamingServerDown
        expr: up{job="nats-streaming"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: StreamingServerFailed
        expr: nss_server_info{state="FAILED"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has failed: see the last [FTL] line of its log"
      - alert: StreamingNotServing
        expr: nss_server_serving == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} serves no clients or refuses their messages: /streaming/healthz says why"
      - alert: StreamingPublishesRefused
        expr: sum by (job, instance) (increase(nss_server_refused_msgs_total{reason="store"}[5m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "The store of {{ $labels.instance }} refused {{ $value | humanize }} messages in 5 minutes: is its disk full, or its database unreachable?"
      - alert: StreamingClusterWithoutLeader
        expr: sum by (job) (nss_raft_role{role="Leader"}) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no leader and serves no clients"
      - alert: StreamingLeaderChangesOften
        expr: max by (job) (increase(nss_raft_elections_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} elections in 15 minutes: a slow disk, network or machine"
      - alert: StreamingNodeBehind
        expr: nss_raft_member_lag > 10000 or nss_raft_apply_lag > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ or $labels.member $labels.node_id }} lacks {{ $value | humanize }} entries of the log"
      - alert: StreamingClusterAlarm
        expr: max by (job) (nss_raft_alarms) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has alarms: see /streaming/clusterz on any node"
      - alert: StreamingServerAlarm
        expr: max by (job, instance) (nss_problem{code="alarm",about="server"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: A standalone server has an alarm: doctor has the cause and the remedy"
      - alert: StreamingDurableBehind
        expr: max by (job, instance, channel, client_id, durable_name, queue_name) (nss_durable_lag_seconds) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: Durable {{ $labels.durable_name }} on {{ $labels.channel }} is {{ $value | humanizeDuration }} behind"
      - alert: StreamingDurableMissedMessages
        expr: max by (job, instance, channel, client_id, durable_name, queue_name) ((nss_durable_missed_msgs_total unless nss_durable_missed_msgs_total offset 1h) or increase(nss_durable_missed_msgs_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} messages of {{ $labels.channel }} were removed before delivery to durable {{ $labels.durable_name }}"
      - alert: StreamingQueueMissedMessages
        expr: max by (job, instance, account, stream) ((nss_stream_missed_msgs_total unless nss_stream_missed_msgs_total offset 1h) or increase(nss_stream_missed_msgs_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: Limits removed {{ $value | humanize }} jobs of {{ $labels.stream }}, which has no consumer for them"
      - alert: StreamingSubscriptionFull
        expr: max by (job, instance, about) (nss_problem{code="max_ack_pending"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.about }} is stalled at its in-flight limit"
      - alert: StreamingManyRedeliveries
        expr: sum by (job, instance, channel, client_id, durable_name, queue_name) (rate(nss_durable_redeliveries_total[10m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} messages/s are redelivered to {{ $labels.durable_name }} on {{ $labels.channel }}: its acks come late"
      - alert: StreamingDeadLetters
        expr: max by (job, instance, channel) (increase(nss_chan_dead_letters_total[15m])) > 0 or sum by (job, instance, channel) (increase(nss_chan_given_up_msgs_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} messages of {{ $labels.channel }} reached max_deliver in 15 minutes: see its dead-letter channel"
      - alert: StreamingPublishSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(nss_publish_seconds_bucket[5m]))) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: The p99 publish latency is {{ $value | humanizeDuration }}"
      - alert: StreamingDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(nss_fsync_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for an fsync"
      - alert: StreamingDiskFillsUp
        expr: nss_disk_free_bytes < 0.1 * nss_disk_size_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize1024 }}B are left on the disk of {{ $labels.path }} on {{ $labels.instance }}"
      - alert: StreamingChannelsNearLimit
        expr: (nss_server_channels - nss_server_streams or nss_server_channels) > 0.9 * (nss_server_max_channels > 0)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} will soon refuse new channels: it has {{ $value }}"
      - alert: StreamingStoreLoss
        expr: nss_server_losses > 0
        labels: { severity: critical }
        annotations:
          summary: "Messages on {{ $labels.instance }} are corrupt or missing: /streaming/storez says which"
      - alert: StreamingFilesNearLimit
        expr: nss_server_open_fds > 0.9 * (nss_server_max_fds > 0)
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} will soon be unable to open files and take connections"
      - alert: StreamingLeafRemoteDown
        expr: nss_leaf_remote_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is not connected to {{ $labels.remote }}: {{ range printf "nss_leaf_remote_error{instance=%q,index=%q}" $labels.instance $labels.index | query }}{{ .Labels.error }}{{ end }}'
      - alert: StreamingLeafDropsMessages
        expr: max by (job, instance) (nss_problem{code="leaf_dropping"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: A leaf connection drops messages: doctor names it"
      - alert: StreamingSourceStopped
        expr: nss_source_error_code > 0 or nss_source_last_contact_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.stream }} does not copy {{ $labels.source }} {{ $labels.api }}: doctor says why"
      - alert: StreamingSourceBehind
        expr: nss_source_lag_messages > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.stream }} is {{ $value | humanize }} messages behind {{ $labels.source }} {{ $labels.api }}"
      - alert: StreamingSourceMissedMessages
        expr: max by (job, instance, about) (nss_problem{code="source_missed"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.about }} lacks messages that its origin has removed: doctor says how many"
      - alert: StreamingMqttQueueFull
        expr: nss_mqtt_queue_full == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: MQTT client {{ $labels.client_id }} misses messages: connect it, remove its session, or raise the queue's limits"
      - alert: StreamingMqttMessagesMissed
        expr: sum by (job, instance) (increase(nss_mqtt_overflowed_total[15m])) > 0 or sum by (job, instance) (increase(nss_mqtt_uncaptured_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: A full MQTT queue or a stream missed {{ $value | humanize }} messages in 15 minutes: the log names it"
      - alert: StreamingMqttPublishesRefused
        expr: sum by (job, instance) (increase(nss_mqtt_refused_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} MQTT publishes were refused in 15 minutes: the log says why"
      - alert: StreamingBridgeDown
        expr: nss_bridge_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Bridge {{ $labels.bridge }} of {{ $labels.instance }} is not connected: doctor says why"
      - alert: StreamingBridgeBlocked
        expr: nss_bridge_blocked == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Bridge {{ $labels.bridge }} of {{ $labels.instance }} cannot pass a message on: doctor names it"
      - alert: StreamingBridgeBehind
        expr: nss_bridge_oldest_seconds > 3600 and nss_bridge_connected == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Bridge {{ $labels.bridge }} of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
      - alert: StreamingBridgeQueueFull
        expr: nss_bridge_queued_bytes / nss_bridge_max_bytes > 0.9 or nss_bridge_queue_full == 1
        labels: { severity: critical }
        annotations:
          summary: "The queue of bridge {{ $labels.bridge }} of {{ $labels.instance }} is full or almost full: doctor names the limit"
      - alert: StreamingBridgeDropsMessages
        expr: nss_problem{code="bridge_dropping"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.about }} of {{ $labels.instance }} has dropped messages: doctor says why"
      - alert: StreamingHostOffline
        expr: nss_host_offline == 1
        labels: { severity: warning }
        annotations:
          summary: "Edge host {{ $labels.host }} is offline"
      - alert: StreamingHostBehind
        expr: last_over_time(nss_host_oldest_seconds[2m]) >= 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Edge host {{ $labels.host }} is {{ $value | humanizeDuration }} behind"
      - alert: StreamingHostProblem
        expr: last_over_time(nss_host_problem[2m]) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Edge host {{ $labels.host }} reports {{ $labels.code }}: doctor on the hub has the cause"
      - alert: StreamingDiskAlmostFull
        expr: max by (job, instance) (nss_problem{code="disk_low"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: A disk is almost full, and publishes will be refused: doctor names it"
      - alert: StreamingMemoryLow
        expr: max by (job, instance) (nss_problem{code="memory_low"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: The memory budget is almost used up, or a stream is offline: doctor names what takes the memory"
      # Every other error and warning of `doctor` that lasts.
      - alert: StreamingProblem
        expr: max by (job, instance, code, about) (nss_problem{code!~"disk_low|memory_low|max_ack_pending|leaf_.*|host_.*|bridge_(disconnected|blocked|dropping)|source_(failing|silent|lagging|missed)|queue_full|alarm|no_leader|not_serving|data_lost"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.about }} has the problem {{ $labels.code }}: doctor has the cause and the remedy"
