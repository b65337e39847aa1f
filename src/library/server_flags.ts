/**
 * The flags of the command line as options of the library.
 * Made by scripts/flag_types.ts from the option rows in src/config; change those and run it again.
 */

/** A number with a unit, e.g. `"30s"` or `"1h30m"`. */
export type Duration = string;

/** Bytes, or a text with a unit, e.g. `"10MB"`. */
export type Size = number | string;

/** Every flag by each of its names, without dashes. What is left out or `undefined` has its default. */
export interface ServerFlags {
  /** Cluster ID that STAN clients connect to. */
  readonly cluster_id?: string | undefined;
  /** The same as `cluster_id`. */
  readonly cid?: string | undefined;
  /** Store type: MEMORY, FILE or SQL. */
  readonly store?: string | undefined;
  /** The same as `store`. */
  readonly st?: string | undefined;
  /** Root directory of a FILE store. */
  readonly dir?: string | undefined;
  /** Fault tolerance group: servers that share one store, with one of them active. */
  readonly ft_group?: string | undefined;
  /** Replace an active durable subscription instead of refusing a duplicate. */
  readonly replace_durable?: boolean | undefined;
  /** Enable admin commands. */
  readonly administration?: boolean | undefined;
  /** Let NATS users sign in on the status page and do there what their permissions allow. */
  readonly page_login?: boolean | undefined;
  /** Memory to stay within, e.g. 256MB; 0 uses the limit of the control group or the machine. */
  readonly memory_limit?: Size | undefined;
  /** Comma-separated URLs of external NATS servers to use instead of the embedded one. */
  readonly nats_server?: string | undefined;
  /** The same as `nats_server`. */
  readonly ns?: string | undefined;
  /** Connect to the NATS server with TLS and verify its certificate. */
  readonly secure?: boolean | undefined;
  /** Private key of the client certificate. */
  readonly tls_client_key?: string | undefined;
  /** Client certificate for connections to the NATS server. */
  readonly tls_client_cert?: string | undefined;
  /** CA certificates that verify the NATS server. */
  readonly tls_client_cacert?: string | undefined;
  /** Interval between heartbeats to a STAN client. */
  readonly hb_interval?: Duration | undefined;
  /** The same as `hb_interval`. */
  readonly hbi?: Duration | undefined;
  /** Timeout for a client's reply to a heartbeat. */
  readonly hb_timeout?: Duration | undefined;
  /** The same as `hb_timeout`. */
  readonly hbt?: Duration | undefined;
  /** Number of missed heartbeats after which a client is closed. */
  readonly hb_fail_count?: number | undefined;
  /** The same as `hb_fail_count`. */
  readonly hbf?: number | undefined;
  /** Encrypt stored messages and stream metadata. */
  readonly encrypt?: boolean | undefined;
  /** Cipher for new data: AES or CHACHA. */
  readonly encryption_cipher?: string | undefined;
  /** Encryption key; prefer the environment variable NATS_STREAMING_ENCRYPTION_KEY. */
  readonly encryption_key?: string | undefined;
  /** Enable debug logging for the streaming server. */
  readonly stan_debug?: boolean | undefined;
  /** The same as `stan_debug`. */
  readonly SD?: boolean | undefined;
  /** Enable trace logging for the streaming server. */
  readonly stan_trace?: boolean | undefined;
  /** The same as `stan_trace`. */
  readonly SV?: boolean | undefined;
  /** Enable debug and trace logging for the streaming server. */
  readonly SDV?: boolean | undefined;
  /** Name that identifies this server in syslog. */
  readonly syslog_name?: string | undefined;
  /** Maximum number of publishes in one write batch. */
  readonly io_batch_size?: number | undefined;
  /** Does nothing: publishes that arrive during a write are batched without a delay. */
  readonly io_sleep_time?: number | undefined;
  /** Maximum number of channels; 0 is unlimited. */
  readonly max_channels?: number | undefined;
  /** The same as `max_channels`. */
  readonly mc?: number | undefined;
  /** Maximum number of subscriptions per channel; 0 is unlimited. */
  readonly max_subs?: number | undefined;
  /** The same as `max_subs`. */
  readonly msu?: number | undefined;
  /** Maximum number of messages per channel; 0 is unlimited. */
  readonly max_msgs?: number | undefined;
  /** The same as `max_msgs`. */
  readonly mm?: number | undefined;
  /** Maximum total size of messages per channel; 0 is unlimited. */
  readonly max_bytes?: Size | undefined;
  /** The same as `max_bytes`. */
  readonly mb?: Size | undefined;
  /** Maximum age of a channel's messages; 0s is unlimited. */
  readonly max_age?: Duration | undefined;
  /** The same as `max_age`. */
  readonly ma?: Duration | undefined;
  /** Delete a channel after this long without a publish or an active subscription; 0s is never. */
  readonly max_inactivity?: Duration | undefined;
  /** The same as `max_inactivity`. */
  readonly mi?: Duration | undefined;
  /** Maximum number of delivery attempts per message and subscription; 0 is unlimited. */
  readonly max_deliver?: number | undefined;
  /** Ack wait for each delivery attempt, e.g. 5s,1m,10m; the last value repeats. */
  readonly backoff?: readonly string[] | undefined;
  /** Channel that receives messages after `max_deliver` unacknowledged attempts. */
  readonly dead_letter?: string | undefined;
  /** Run as a node of a Raft cluster; requires a FILE or SQL store. */
  readonly clustered?: boolean | undefined;
  /** ID of this node; used only if the store has none yet. */
  readonly cluster_node_id?: string | undefined;
  /** Bootstrap a new single-node cluster if this node has no state. */
  readonly cluster_bootstrap?: boolean | undefined;
  /** IDs of the nodes that form the initial cluster. */
  readonly cluster_peers?: readonly string[] | undefined;
  /** Directory of the Raft log and snapshots. */
  readonly cluster_log_path?: string | undefined;
  /** Number of Raft log entries cached in memory. */
  readonly cluster_log_cache_size?: number | undefined;
  /** Number of snapshots to retain. */
  readonly cluster_log_snapshots?: number | undefined;
  /** Number of Raft log entries to retain after a snapshot. */
  readonly cluster_trailing_logs?: number | undefined;
  /** Fsync the Raft log before acknowledging, and fsync the message store. */
  readonly cluster_sync?: boolean | undefined;
  /** Log Raft activity. */
  readonly cluster_raft_logging?: boolean | undefined;
  /** Accept the Go server's NATS requests that add and remove nodes. */
  readonly cluster_allow_add_remove_node?: boolean | undefined;
  /** Start even if a snapshot's messages cannot be fetched from peers; may lose messages. */
  readonly cluster_proceed_on_restore_failure?: boolean | undefined;
  /** Use direct TCP links between nodes where possible, and NATS otherwise. */
  readonly cluster_links?: boolean | undefined;
  /** Listen address for direct links. */
  readonly cluster_links_listen?: string | undefined;
  /** Compact the subscription and client files. */
  readonly file_compact_enabled?: boolean | undefined;
  /** Percentage of obsolete records that triggers compaction. */
  readonly file_compact_frag?: number | undefined;
  /** Minimum number of seconds between compactions of a file; a subscription file above 4 MB need not wait. */
  readonly file_compact_interval?: number | undefined;
  /** Minimum file size for compaction. */
  readonly file_compact_min_size?: Size | undefined;
  /** Size of the write buffer. */
  readonly file_buffer_size?: Size | undefined;
  /** Verify record checksums. */
  readonly file_crc?: boolean | undefined;
  /** Polynomial of the CRC-32 checksums. */
  readonly file_crc_poly?: number | undefined;
  /** Fsync on every flush, before acknowledging. */
  readonly file_sync?: boolean | undefined;
  /** Maximum number of messages per slice file; 0 derives it from the channel's limits. */
  readonly file_slice_max_msgs?: number | undefined;
  /** Maximum size of a slice file, including its index. */
  readonly file_slice_max_bytes?: Size | undefined;
  /** Maximum time span of a slice file; 0s derives it from the channel's limits. */
  readonly file_slice_max_age?: Duration | undefined;
  /** Program that archives a slice file instead of its being deleted. */
  readonly file_slice_archive_script?: string | undefined;
  /** Maximum number of open files; 0 is half of the process's limit. */
  readonly file_fds_limit?: number | undefined;
  /** Number of channels recovered in parallel at start-up. */
  readonly file_parallel_recovery?: number | undefined;
  /** Truncate files that end in a partial record; may lose messages. */
  readonly file_truncate_bad_eof?: boolean | undefined;
  /** Size of the read-ahead buffer; 0 disables it. */
  readonly file_read_buffer_size?: Size | undefined;
  /** Interval between background flushes and fsyncs; zero or negative disables them. */
  readonly file_auto_sync?: Duration | undefined;
  /** Database driver: mysql or postgres. */
  readonly sql_driver?: string | undefined;
  /** Data source name, in the Go driver's format. */
  readonly sql_source?: string | undefined;
  /** Write every subscription change immediately. */
  readonly sql_no_caching?: boolean | undefined;
  /** Maximum number of database connections; 0 means 10. */
  readonly sql_max_open_conns?: number | undefined;
  /** Does nothing: messages are always inserted in batches. */
  readonly sql_bulk_insert_limit?: number | undefined;
  /** Address to listen on. */
  readonly addr?: string | undefined;
  /** The same as `addr`. */
  readonly net?: string | undefined;
  /** The same as `addr`. */
  readonly a?: string | undefined;
  /** Port for clients; -1 picks a free one. */
  readonly port?: number | undefined;
  /** The same as `port`. */
  readonly p?: number | undefined;
  /** Server name; must be unique in a cluster. */
  readonly server_name?: string | undefined;
  /** The same as `server_name`. */
  readonly name?: string | undefined;
  /** The same as `server_name`. */
  readonly n?: string | undefined;
  /** Address to advertise to clients. */
  readonly client_advertise?: string | undefined;
  /** File to write the process ID to. */
  readonly pid?: string | undefined;
  /** The same as `pid`. */
  readonly P?: string | undefined;
  /** Directory for a file that lists the ports in use. */
  readonly ports_file_dir?: string | undefined;
  /** HTTP port for monitoring and the status page; -1 picks a free one. */
  readonly http_port?: number | undefined;
  /** The same as `http_port`. */
  readonly m?: number | undefined;
  /** HTTPS port for monitoring; uses the server's TLS certificate. */
  readonly https_port?: number | undefined;
  /** The same as `https_port`. */
  readonly ms?: number | undefined;
  /** No effect: this server has no profiling port. */
  readonly profile?: number | undefined;
  /** Log file. */
  readonly log?: string | undefined;
  /** The same as `log`. */
  readonly l?: string | undefined;
  /** Size in bytes at which the log file is rotated; 0 is never. */
  readonly log_size_limit?: number | undefined;
  /** Timestamp log lines. */
  readonly logtime?: boolean | undefined;
  /** The same as `logtime`. */
  readonly T?: boolean | undefined;
  /** Use UTC for log timestamps. */
  readonly logtime_utc?: boolean | undefined;
  /** Log to the local syslog. */
  readonly syslog?: boolean | undefined;
  /** The same as `syslog`. */
  readonly s?: boolean | undefined;
  /** Log to a syslog server, e.g. udp://localhost:514. */
  readonly remote_syslog?: string | undefined;
  /** The same as `remote_syslog`. */
  readonly r?: string | undefined;
  /** Enable debug logging for the NATS server. */
  readonly debug?: boolean | undefined;
  /** The same as `debug`. */
  readonly D?: boolean | undefined;
  /** Enable protocol tracing for the NATS server. */
  readonly trace?: boolean | undefined;
  /** The same as `trace`. */
  readonly V?: boolean | undefined;
  /** Enable debug logging and tracing for the NATS server. */
  readonly DV?: boolean | undefined;
  /** Enable tracing, including the system account. */
  readonly VV?: boolean | undefined;
  /** Enable debug logging and verbose tracing. */
  readonly DVV?: boolean | undefined;
  /** Maximum payload bytes in a trace line; 0 is unlimited. */
  readonly max_traced_msg_len?: number | undefined;
  /** User name required of clients; the streaming server uses it too. */
  readonly user?: string | undefined;
  /** Password for that user. */
  readonly pass?: string | undefined;
  /** Token required of clients; the streaming server uses it too. */
  readonly auth?: string | undefined;
  /** Data directory: selects a FILE store in its subdirectory `streaming`, unless `store` is set. */
  readonly store_dir?: string | undefined;
  /** The same as `store_dir`. */
  readonly sd?: string | undefined;
  /** Enable JetStream: streams, key-value buckets and object stores. */
  readonly jetstream?: boolean | undefined;
  /** The same as `jetstream`. */
  readonly js?: boolean | undefined;
  /** Import a nats-server's streams from `store_dir`: `auto` (on the first start), `on`, `partial` or `off`. */
  readonly js_import?: string | undefined;
  /** Streams that the import leaves out, as `STREAM` or `ACCOUNT/STREAM`. */
  readonly js_import_skip?: readonly string[] | undefined;
  /** Enable TLS for clients; false disables the file's `tls` block. */
  readonly tls?: boolean | undefined;
  /** Server certificate. */
  readonly tlscert?: string | undefined;
  /** Private key of the server certificate. */
  readonly tlskey?: string | undefined;
  /** Enable TLS and require client certificates. */
  readonly tlsverify?: boolean | undefined;
  /** CA certificates that verify clients. */
  readonly tlscacert?: string | undefined;
  /** Comma-separated URLs of other servers' route ports. */
  readonly routes?: string | undefined;
  /** Listen URL for routes, e.g. nats://0.0.0.0:6222; empty disables routes. */
  readonly cluster?: string | undefined;
  /** The same as `cluster`. */
  readonly cluster_listen?: string | undefined;
  /** Name of the NATS cluster. */
  readonly cluster_name?: string | undefined;
  /** Route address to advertise to other servers. */
  readonly cluster_advertise?: string | undefined;
  /** Do not advertise other servers' URLs to clients. */
  readonly no_advertise?: boolean | undefined;
  /** Number of reconnect attempts for a discovered route, one per second; at least 4. */
  readonly connect_retries?: number | undefined;
  /** Port for MQTT clients, usually 1883; -1 picks a free one. Needs JetStream. */
  readonly mqtt?: number | undefined;
  /** Configuration file; also holds the streaming options unless `-sc` is given. */
  readonly config?: string | undefined;
  /** The same as `config`. */
  readonly c?: string | undefined;
  /** Streaming configuration file; also holds the NATS options unless `-c` is given. */
  readonly stan_config?: string | undefined;
  /** The same as `stan_config`. */
  readonly sc?: string | undefined;
  /** Treat NATS configuration warnings and ignored security keys as errors, and start if there are none; requires `-c`. */
  readonly t?: boolean | undefined;
  /** Start for a `restore`: without declared streams, MQTT, WebSocket and leaf connections. */
  readonly restore_mode?: boolean | undefined;
}
