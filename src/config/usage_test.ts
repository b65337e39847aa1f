/** The help texts: they have every section and flag of the Go server, and this server's own. */
import assert from "node:assert/strict";
import { STORES } from "../compose/plugin_list.ts";
import { parseCommandLine } from "./with_files.ts";
import { HELP_SECTIONS } from "./rows/option_row.ts";
import { OPTION_ROWS, serverFlags } from "./rows/option_rows.ts";
import { checkStart } from "./start_checks.ts";
import { briefUsage, tlsUsage, usage } from "./usage.ts";
import { RELEASE, versionText } from "./version.ts";

/** The long names that the Go server's help lists, by section. */
const listed: Readonly<Partial<Record<(typeof HELP_SECTIONS)[number], string>>> = {
  "Streaming Server Options": "cluster_id store dir max_channels max_subs max_msgs max_bytes max_age max_inactivity " +
    "nats_server stan_config hb_interval hb_timeout hb_fail_count ft_group signal encrypt encryption_cipher encryption_key " +
    "replace_durable",
  "Streaming Server Clustering Options": "clustered cluster_node_id cluster_bootstrap cluster_peers cluster_log_path " +
    "cluster_log_cache_size cluster_log_snapshots cluster_trailing_logs cluster_sync cluster_raft_logging " +
    "cluster_allow_add_remove_node",
  "Streaming Server File Store Options":
    "file_compact_enabled file_compact_frag file_compact_interval file_compact_min_size " +
    "file_buffer_size file_crc file_crc_poly file_sync file_slice_max_msgs file_slice_max_bytes file_slice_max_age " +
    "file_slice_archive_script file_fds_limit file_parallel_recovery file_truncate_bad_eof file_read_buffer_size file_auto_sync",
  "Streaming Server SQL Store Options": "sql_driver sql_source sql_no_caching sql_max_open_conns",
  "Streaming Server TLS Options": "secure tls_client_key tls_client_cert tls_client_cacert",
  "Streaming Server Logging Options": "stan_debug stan_trace SDV syslog_name",
  "Embedded NATS Server Options": "addr port pid http_port https_port config",
  "Logging Options": "log logtime syslog remote_syslog debug trace DV",
  "Authorization Options": "user pass auth",
  "TLS Options": "tls tlscert tlskey tlsverify tlscacert",
  "NATS Clustering Options": "routes cluster",
  "Common Options": "help version help_tls",
};

Deno.test("help starts with one sentence, the commands and three examples, and fits in 100 columns", () => {
  const text = usage(STORES);
  assert.match(text, /^\n[^\n]+\.\n\nUsage: nats-streaming-server \[options\]\n[^]+\nCommands[^]+\nExamples:\n/);
  assert.deepEqual([...text.matchAll(/^(\S.* Options):$/gm)].map((match) => match[1]), HELP_SECTIONS);
  assert.deepEqual(text.split("\n").filter((line) => line.length > 100), []);
  const examples = [...text.replaceAll(/\\\n +/g, "").matchAll(/^ {4}nats-streaming-server (-.*?) +#/gm)];
  const checks = examples.map(({ 1: line = "" }) => {
    const parsed = parseCommandLine(line.split(" "), { read: () => "port: 4222", env: () => undefined });
    assert.ok(parsed.kind === "run" && checkStart(parsed.options, STORES) === undefined, line);
    return parsed.isCheck === true;
  });
  assert.deepEqual(checks, [false, false, true]);
});

Deno.test("-h fits on a screen, and --help-all has the rest", () => {
  const printed = (flag: string) => {
    const parsed = parseCommandLine([flag], { read: () => "", env: () => undefined, stores: STORES });
    return parsed.kind === "exit" ? parsed.stdout : "";
  };
  const lines = printed("-h").split("\n");
  assert.ok(lines.length <= 24 && lines.every(({ length }) => length <= 100));
  assert.match(briefUsage(), /--help-all/);
  for (const flag of ["--help-all", "-help_all"]) assert.equal(printed(flag), usage(STORES));
});

Deno.test("help lists every flag, and the Go server's in their sections", () => {
  const namesIn = (text: string) => [...text.matchAll(/^ {4}(?:-\w+, *| {6})--?([\w-]+)/gm)].map((match) => match[1]);
  assert.deepEqual(namesIn(usage()).toSorted(), serverFlags().toSorted());
  for (const [section, flags] of Object.entries(listed)) {
    const names = namesIn(usage().split(`\n${section}:\n`)[1]!.split("\n\n")[0]!);
    assert.deepEqual(flags.split(" ").filter((flag) => !names.includes(flag)), [], section);
  }
});

/** The other flags that a flag requires, or a valid value for it. */
const companions: Readonly<Record<string, string>> = {
  store: "-store file -dir d",
  backoff: "-backoff 10s",
  ft_group: "-ft_group g -store file -dir d",
  clustered: "-clustered -store file -dir d",
  encrypt: "-encrypt -encryption_key k",
  encryption_cipher: "-encrypt -encryption_key k -encryption_cipher aes",
  nats_server: "-nats_server nats://localhost:4222",
  https_port: "-https_port 8443 -tls -tlscert pem -tlskey pem",
  tls: "-tls -tlscert pem -tlskey pem",
  tlscert: "-tlscert pem -tlskey pem",
  tlskey: "-tlscert pem -tlskey pem",
  tlsverify: "-tlsverify -tlscert pem -tlskey pem",
  tlscacert: "-tlscacert pem -tlscert pem -tlskey pem",
  routes: "-routes nats://localhost:6222 -cluster nats://localhost:6222",
  cluster: "-cluster nats://localhost:6222",
  t: "-t -c file",
  cluster_links_listen: "-cluster_links_listen :7000",
  signal: "-signal quit=1",
  mqtt: "-js -mqtt 1883",
  remote_syslog: "-remote_syslog udp://localhost:514",
};

Deno.test("the server accepts every flag that help lists", () => {
  const pem = "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n";
  const io = { read: (path: string) => path === "pem" ? pem : "port: 4222", env: () => undefined, stores: STORES };
  for (const row of OPTION_ROWS) {
    const flag = row.flags?.at(-1);
    if (row.section === undefined || row.idle === true || flag === undefined) continue;
    const value = row.kind === "bool" ? "" : /duration|age/.test(row.kind) ? "=1m" : "=1";
    const client = flag.startsWith("tls_client") ? " -tls=false" : "";
    const args = (companions[flag] ?? `-${flag}${value}${client}`).split(" ");
    const parsed = parseCommandLine(args, io);
    const refusal = parsed.kind === "run" ? checkStart(parsed.options, STORES) : undefined;
    assert.deepEqual([parsed.kind === "exit" ? parsed.code : 0, refusal], [0, undefined], args.join(" "));
  }
});

Deno.test("help shows the defaults that are not empty", () => {
  const line = (flag: string) =>
    usage().replaceAll(/\n {39}/g, "").split("\n").find((each) => each.includes(`--${flag}`)) ?? "";
  assert.match(line("cluster_sync"), / \(default: true\)$/);
  assert.match(line("file_sync"), / \(default: true\)$/);
  assert.match(line("cluster_node_id"), / \(default: a random ID\)$/);
  assert.match(line("cluster_log_path"), / \(default: \.raft in the store's directory\)$/);
  assert.ok(!line("cluster_raft_logging").includes("default"));
  assert.ok(!line("nats_server").includes("default"));
});

Deno.test("help of TLS shows a block, ciphers and curves", () => {
  const text = tlsUsage();
  for (
    const part of [
      "tls {",
      "cert_file:",
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
      "TLS_RSA_WITH_RC4_128_SHA",
      "CurveP521",
      "X25519",
    ]
  ) {
    assert.ok(text.includes(part), part);
  }
  assert.ok(text.indexOf("Available cipher suites") < text.indexOf("Available curve preferences"));
});

Deno.test("the version names both servers as the Go server does, then this project's release and commit", () => {
  const line = "nats-streaming-server version 0.25.6, nats-server: v2.9.24";
  const own = `nats-streaming-deno ${RELEASE}`;
  const sources = { commit: "", date: "" };
  const binary = { commit: "0123456789", date: "2026-01-02T03:04:05Z" };
  const unstamped = "$" + "Format:%H$";
  assert.match(versionText(sources, unstamped, true), /^[^\n]*, nats-server: v2\.14\.0\n/);
  assert.equal(versionText(sources, unstamped), `${line}\n${own}\n`);
  assert.equal(versionText(sources, "abcdef0123456789"), `${line}\n${own}, git commit: abcdef0123\n`);
  assert.equal(
    versionText(binary, unstamped),
    `${line}, git commit: 0123456789, built: 2026-01-02T03:04:05Z\n${own}, git commit: 0123456789\n`,
  );
});
