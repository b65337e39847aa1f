/**
 * Command lines and files from guides, charts, systemd units and courses give the same options or the same refusal as
 * with the Go server. `tests/interop/go_server_differences.md` explains the exceptions.
 */
import assert from "node:assert/strict";
import { STORES } from "../compose/plugin_list.ts";
import { parseCommandLine } from "./with_files.ts";
import { checkStart } from "./start_checks.ts";

/** The options that differ from the defaults, by path; or the error line. */
type Outcome = Readonly<Record<string, unknown>> | string;

const FILE = { "streaming.store": "FILE", "streaming.dir": "data" };
const MONITORED = { "nats.httpPort": 8222 };
const HOUR = 3_600_000_000_000n;
const start = "STREAM: Failed to start: ";

const commandLines: readonly (readonly [from: string, args: string, outcome: Outcome])[] = [
  ["Docker: the image's own command", "-m 8222", MONITORED],
  ["Docker: without arguments", "", {}],
  ["Docker: other ports", "-p 4223 -m 8223", { "nats.port": 4223, "nats.httpPort": 8223 }],
  ["Docker: a volume", "-store file -dir data", FILE],
  ["Docker: a linked NATS server", "-store file -dir data -ns nats://nats-main:4222", {
    ...FILE,
    "streaming.natsServer": "nats://nats-main:4222",
  }],
  [
    "Docker on Windows: the program named twice",
    "nats-streaming-server -p 4222",
    'unrecognized command: "nats-streaming-server"',
  ],
  ["Compose", "-st file -dir data -m 8222", { ...FILE, ...MONITORED }],
  ["Swarm", "--cluster_id default -store file -dir data -p 4222", { ...FILE, "streaming.clusterId": "default" }],
  [
    "Compose: limits",
    "--store file --dir data --max_channels 16 --max_bytes 268435456 --max_msgs 0 --max_subs 16 --max_inactivity 300s --max_age 600s",
    {
      ...FILE,
      "streaming.limits.maxChannels": 16,
      "streaming.limits.maxBytes": 268_435_456,
      "streaming.limits.maxMessages": 0,
      "streaming.limits.maxSubscriptions": 16,
      "streaming.limits.maxInactivity": HOUR / 12n,
      "streaming.limits.maxAge": HOUR / 6n,
    },
  ],
  [
    "Compose: a node of a cluster, and a password with an @",
    "--store file --dir data -clustered --cluster_log_path log --cluster_id c --cluster_node_id n1 --cluster_peers n2,n3 --cluster_sync --nats_server nats://nats:P@ss@nats1:4222,nats://nats:P@ss@nats2:4222",
    {
      ...FILE,
      "streaming.clusterId": "c",
      "streaming.natsServer": "nats://nats:P@ss@nats1:4222,nats://nats:P@ss@nats2:4222",
      "streaming.cluster.clustered": true,
      "streaming.cluster.nodeId": "n1",
      "streaming.cluster.peers": ["n2", "n3"],
      "streaming.cluster.logPath": "log",
      "streaming.cluster.sync": true,
    },
  ],
  ["functions on Kubernetes", "--store memory --cluster_id faas-cluster", { "streaming.clusterId": "faas-cluster" }],
  ["a course on microservices", "-p 4222 -m 8222 -hbi 5s -hbt 5s -hbf 2 -SD -cid ticketing", {
    ...MONITORED,
    "streaming.heartbeatInterval": 5_000,
    "streaming.heartbeatTimeout": 5_000,
    "streaming.heartbeatFailCount": 2,
    "streaming.debug": true,
    "streaming.clusterId": "ticketing",
  }],
  ["Homebrew's test", "--port=8085 --pid=pid --log=log", {
    "nats.port": 8085,
    "nats.pidFile": "pid",
    "nats.logFile": "log",
  }],
  [
    "a systemd unit",
    "--nats_server nats://localhost:4222 -cid local --debug=true -st file --dir data --file_sync=false",
    {
      ...FILE,
      "streaming.natsServer": "nats://localhost:4222",
      "streaming.clusterId": "local",
      "nats.debug": true,
      "streaming.file.syncOnFlush": false,
    },
  ],
  ["a makefile", "-DV -cid development", {
    "nats.debug": true,
    "nats.trace": true,
    "streaming.clusterId": "development",
  }],
  ["an issue's template", "-D -SDV", { "nats.debug": true, "streaming.debug": true, "streaming.trace": true }],
  ["both ways to say it", "-SDV=true -DV=false", { "streaming.debug": true, "streaming.trace": true }],
  [
    "a tuned store",
    "-store file -dir data -file_slice_max_bytes 64MB -file_fds_limit 100 -file_parallel_recovery 10 -file_auto_sync 0",
    {
      ...FILE,
      "streaming.file.fileDescriptorsLimit": 100,
      "streaming.file.parallelRecovery": 10,
      "streaming.file.autoSync": 0,
    },
  ],
  ["sizes and ages", "-mb 10MB -ma 24h -mm 1000000 -msu 0 -mc 0", {
    "streaming.limits.maxBytes": 10_485_760,
    "streaming.limits.maxAge": 24n * HOUR,
    "streaming.limits.maxSubscriptions": 0,
    "streaming.limits.maxChannels": 0,
  }],
  ["a cluster's first node", "-store file -dir data -clustered -cluster_bootstrap -cluster_node_id a", {
    ...FILE,
    "streaming.cluster.clustered": true,
    "streaming.cluster.bootstrap": true,
    "streaming.cluster.nodeId": "a",
  }],
  ["fault tolerance", "-ft_group ft -store FILE -dir data", { ...FILE, "streaming.ftGroup": "ft" }],
  ["routes", "-cluster nats://0.0.0.0:6222 -routes nats://other:6222 -cluster_name x", {
    "nats.cluster.host": "0.0.0.0",
    "nats.cluster.port": 6222,
    "nats.cluster.listenFlag": "nats://0.0.0.0:6222",
    "nats.cluster.name": "x",
    "nats.routes": ["nats://other:6222"],
    "nats.routesFlag": "nats://other:6222",
  }],
  ["a user", "--user ruser --pass T0pS3cr3t", { "nats.user": "ruser", "nats.password": "T0pS3cr3t" }],
  ["a token", "--auth s3cr3t", { "nats.token": "s3cr3t" }],
  ["encryption", "-encrypt -encryption_key secret -store file -dir data", {
    ...FILE,
    "streaming.encrypt": true,
    "streaming.encryptionKey": "secret",
  }],
  ["a log file without times", "-l stan.log -T=false", { "nats.logFile": "stan.log", "nats.logtime": false }],
  ["one address", "-n mystan -addr 127.0.0.1 -m 8222", {
    ...MONITORED,
    "nats.serverName": "mystan",
    "nats.host": "127.0.0.1",
    "nats.httpHost": "127.0.0.1",
  }],
  ["TLS by the scheme", "-ns tls://localhost:4222", { "streaming.natsServer": "tls://localhost:4222" }],
  ["a flag of older versions", "--ack_subs 2", "flag provided but not defined: -ack_subs"],
  ["a key of the file as a flag", "--max_payload 2097152", "flag provided but not defined: -max_payload"],
  ["a boolean with its value after a space", "-D false", 'unrecognized command: "false"'],
  ["a duration without its unit", "-hbi 5", 'invalid value "5" for flag -hbi: parse error'],
  ["a duration in days", "-ma 1d", 'invalid value "1d" for flag -ma: parse error'],
  ["a store without its folder", "-store file", `${start}for FILE stores, root directory must be specified`],
  ["unlimited, as elsewhere", "-mm -1", `${start}max messages limit cannot be negative (-1)`],
  ["encryption without a key", "-encrypt", `${start}encryption key required`],
  ["an address without its scheme", "-ns localhost:4222", `${start}malformed url: localhost:4222`],
  [
    "two ports for monitoring",
    "-m 8222 -ms 8443",
    "Can't start monitoring: can't specify both HTTP (8222) and HTTPs (8443) ports",
  ],
  [
    "a cluster in memory",
    "-clustered -cluster_bootstrap",
    "stan: clustering mode not supported with MEMORY store type",
  ],
  ["a habit from newer NATS servers", "-js -sd data", {
    "nats.jetstream": true,
    "nats.storeDir": "data",
    "streaming.store": "FILE",
    "streaming.dir": "data/streaming",
  }],
  ["JetStream beside a store of one's own", "-js -sd data -store file -dir own", {
    "nats.jetstream": true,
    "nats.storeDir": "data",
    "streaming.store": "FILE",
    "streaming.dir": "own",
  }],
  ["the version", "--version", "nats-streaming-server version 0.25.6, nats-server: v2.9.24"],
];

for (const [from, args, outcome] of commandLines) {
  Deno.test(`${from}: ${args}`, () => assert.deepEqual(outcomeOf(args === "" ? [] : args.split(" ")), outcome));
}

Deno.test("Kubernetes: an argument that should be two", () => {
  assert.equal(outcomeOf(["-cid ticketing"]), "flag provided but not defined: -cid ticketing");
});

interface Deployment {
  readonly args: string;
  readonly file: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly outcome: Outcome;
}

const files: Readonly<Record<string, Deployment>> = {
  "a Helm chart's map, limits in JSON": {
    args: "-sc stan.conf",
    file: `http: 8222
streaming {
  ns: "nats://my-nats:4222"
  id: my-stan
  store: "file"
  dir: data

  cluster {
    node_id: $POD_NAME
    log_path: log

    # All of them
    peers: [
      'my-stan-0',
      'my-stan-1',
      'my-stan-2',
    ]
  }
  store_limits:       {
        "max_age": "24h",
        "max_bytes": 1048576,
        "max_msgs": 0
      }
}`,
    env: { POD_NAME: "my-stan-0" },
    outcome: {
      ...FILE,
      ...MONITORED,
      "streaming.natsServer": "nats://my-nats:4222",
      "streaming.clusterId": "my-stan",
      "streaming.cluster.clustered": true,
      "streaming.cluster.nodeId": "my-stan-0",
      "streaming.cluster.logPath": "log",
      "streaming.cluster.peers": ["my-stan-1", "my-stan-2"],
      "streaming.limits.maxAge": 24n * HOUR,
      "streaming.limits.maxBytes": 1_048_576,
      "streaming.limits.maxMessages": 0,
    },
  },
  "three pods with their own NATS": {
    args: "-sc stan.conf",
    file: `port: 4222
cluster {
  port: 6222
  routes [
    nats://stan-0.stan:6222
    nats://stan-1.stan:6222
  ]
  cluster_advertise: $CLUSTER_ADVERTISE
  connect_retries: 10
}
streaming {
  store: file, dir: data
  cluster { node_id: $POD_NAME, peers: ["stan-0", "stan-1", "stan-2"] }
}`,
    env: { POD_NAME: "stan-0", CLUSTER_ADVERTISE: "stan-0.stan" },
    outcome: {
      ...FILE,
      "nats.cluster.host": "0.0.0.0",
      "nats.cluster.port": 6222,
      "nats.cluster.advertise": "stan-0.stan",
      "nats.cluster.connectRetries": 10,
      "nats.routes": ["nats://stan-0.stan:6222", "nats://stan-1.stan:6222"],
      "streaming.cluster.clustered": true,
      "streaming.cluster.nodeId": "stan-0",
      "streaming.cluster.peers": ["stan-1", "stan-2"],
    },
  },
  "fault tolerance on a shared volume": {
    args: "-sc stan.conf",
    file: `http = 8222
streaming = {
  store = file
  dir = data
  ft_group_name = "ft1"
  file_options = { buffer_size = 32mb, sync_on_flush = false, slice_max_bytes = 512mb }
  store_limits = { max_channels = 10, max_bytes = 256gb, max_age = "1h", max_subs = 128 }
}`,
    outcome: {
      ...FILE,
      ...MONITORED,
      "streaming.ftGroup": "ft1",
      "streaming.file.bufferSize": 2 ** 25,
      "streaming.file.syncOnFlush": false,
      "streaming.file.sliceMaxBytes": 2 ** 29,
      "streaming.limits.maxChannels": 10,
      "streaming.limits.maxBytes": 2 ** 38,
      "streaming.limits.maxAge": HOUR,
      "streaming.limits.maxSubscriptions": 128,
    },
  },
  "limits of single channels, in a file without blocks": {
    args: "--config server.cfg",
    file: `http: localhost:8222
store_limits: {
    max_channels: 10
    # Names may have wildcards
    channels: {
        "foo": {
            max_msgs:300
            max_subs: 50
        }
        "orders.>": { max_age: "1h" }
    }
}`,
    outcome: {
      ...MONITORED,
      "nats.httpHost": "localhost",
      "streaming.limits.maxChannels": 10,
      "streaming.limits.channels": [
        { name: "foo", maxSubscriptions: 50, maxMessages: 300, maxBytes: 0, maxAge: 0n, maxInactivity: 0n },
        { name: "orders.>", maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: HOUR, maxInactivity: 0n },
      ],
    },
  },
  "a Windows service": {
    args: "-c nats.conf",
    file: [
      "listen: 0.0.0.0:4222",
      "max_payload: 4MB",
      "max_pending: 512MB",
      'write_deadline: "2s"',
      'log_file: "C:\\\\logs\\\\stan.log" # backslashes twice',
      "streaming: {",
      '    cluster_id: "VGVzdA=="',
      "    store: 'FILE'",
      "    dir: 'C:\\NATS data'",
      '    store_limits: { max_age: "600s", max_channels: 0 }',
      "}",
    ].join("\r\n"),
    outcome: {
      "nats.maxPayload": 2 ** 22,
      "nats.maxPending": 2 ** 29,
      "nats.writeDeadline": 2_000,
      "nats.logFile": "C:\\logs\\stan.log",
      "streaming.clusterId": "VGVzdA==",
      "streaming.store": "FILE",
      "streaming.dir": "C:\\NATS data",
      "streaming.limits.maxAge": HOUR / 6n,
      "streaming.limits.maxChannels": 0,
    },
  },
  "users with permissions": {
    args: "-c users.conf",
    file: `authorization {
  APP = { publish: ["_STAN.>", "_INBOX.>"], subscribe: "_INBOX.>" }
  users = [
    { user: stan, password: s3cr3t }
    { user: app, password: app, permissions: $APP }
  ]
}
streaming { username: stan, password: s3cr3t }`,
    outcome: {
      "nats.users": [{ user: "stan", password: "s3cr3t" }, {
        user: "app",
        password: "app",
        permissions: { publish: { allow: ["_STAN.>", "_INBOX.>"] }, subscribe: { allow: ["_INBOX.>"] } },
      }],
      "streaming.username": "stan",
      "streaming.password": "s3cr3t",
    },
  },
  "the NATS image's file: its cluster block is no streaming cluster": {
    args: "--config seed.cfg --cluster_id nats-1",
    file: `monitor_port: 8222
cluster {
  port: 6222
  authorization {
    user: ruser
    password: T0pS3cr3t
    timeout: 2
  }
  routes = []
}`,
    outcome: {
      ...MONITORED,
      "streaming.clusterId": "nats-1",
      "nats.cluster.host": "0.0.0.0",
      "nats.cluster.port": 6222,
      "nats.cluster.user": "ruser",
      "nats.cluster.password": "T0pS3cr3t",
      "nats.routes": [],
    },
  },
  "JSON": {
    args: "-c stan.json",
    file: `{
  "http": 8222,
  "streaming": {
    "store": "file",
    "dir": "data",
    "store_limits": {"max_channels": 5, "max_bytes": 1000000}
  }
}`,
    outcome: {
      ...FILE,
      ...MONITORED,
      "streaming.limits.maxChannels": 5,
      "streaming.limits.maxBytes": 1_000_000,
    },
  },
  "a file in /etc": {
    args: "-c /etc/nats-streaming.conf",
    file: `pid_file: "/run/stan.pid"
max_connections: 100
ping_interval: "20s"
ping_max: 3

id: "stan"
store: file
dir: "data"
hbi: "5s"
hbf: 2
sd: true`,
    outcome: {
      ...FILE,
      "nats.pidFile": "/run/stan.pid",
      "nats.maxConnections": 100,
      "nats.pingInterval": 20_000,
      "nats.pingMax": 3,
      "streaming.clusterId": "stan",
      "streaming.heartbeatInterval": 5_000,
      "streaming.heartbeatFailCount": 2,
      "streaming.debug": true,
    },
  },
  "encryption with the key in the environment": {
    args: "-sc stan.conf",
    file: `streaming {
  store: file, dir: data
  encrypt: true
  encryption_cipher: "CHACHA"
}`,
    env: { NATS_STREAMING_ENCRYPTION_KEY: "mykey" },
    outcome: {
      ...FILE,
      "streaming.encrypt": true,
      "streaming.encryptionCipher": "CHACHA",
      "streaming.encryptionKey": "mykey",
    },
  },
  "partitioned channels": {
    args: "-sc part.conf",
    file: `streaming {
  partitioning: true
  store_limits: { channels: { foo: {}, "bar.*": {max_msgs: 3} } }
}`,
    outcome: {
      "streaming.partitioning": true,
      "streaming.limits.channels": [
        { name: "foo", maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: 0n, maxInactivity: 0n },
        { name: "bar.*", maxSubscriptions: 0, maxMessages: 3, maxBytes: 0, maxAge: 0n, maxInactivity: 0n },
      ],
    },
  },
  "devices over MQTT": {
    args: "-c server.conf",
    file: `mqtt { port: 1883 }
streaming { cluster_id: x }`,
    outcome:
      "STREAM: Failed to start: mqtt requires JetStream, which stores its sessions: add -js, or a jetstream block",
  },
  "a database": {
    args: "-sc stan.conf",
    file: `streaming {
  store: "sql"
  sql_options { driver: postgres, source: 'dbname=nss sslmode=disable' }
}`,
    outcome: {
      "streaming.store": "SQL",
      "streaming.sql.driver": "postgres",
      "streaming.sql.source": "dbname=nss sslmode=disable",
    },
  },
};

for (const [from, { args, file, env = {}, outcome }] of Object.entries(files)) {
  Deno.test(`the file of ${from}`, () => assert.deepEqual(outcomeOf(args.split(" "), file, env), outcome));
}

function outcomeOf(args: readonly string[], file = "", env: Readonly<Record<string, string>> = {}): Outcome {
  const parsed = parseCommandLine(args, { read: () => file, env: (name) => env[name], stores: STORES });
  if (parsed.kind === "signal") throw new Error("no start");
  if (parsed.kind === "exit") return `${parsed.stderr}${parsed.stdout}`.split("\n")[0]!;
  assert.deepEqual([parsed.warnings, parsed.stderr], [[], ""]);
  const refusal = checkStart(parsed.options, STORES);
  if (refusal !== undefined) return refusal.line;
  return Object.fromEntries(
    leavesOf(parsed.options).filter(([path, value]) => !FILE_NAMES.test(path) && shown(value) !== unset.get(path)),
  );
}

const FILE_NAMES = /onfigFile$/;

function leavesOf(value: object, path = ""): [string, unknown][] {
  return Object.entries(value).flatMap(([name, inner]) => {
    const here = path === "" ? name : `${path}.${name}`;
    return typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? leavesOf(inner, here)
      : [[here, inner] as [string, unknown]];
  });
}

function shown(value: unknown): string {
  return JSON.stringify(value, (_, inner) => typeof inner === "bigint" ? `${inner}n` : inner);
}

const plain = parseCommandLine([], { read: () => "", env: () => undefined });
const unset = new Map(plain.kind === "run" ? leavesOf(plain.options).map(([path, value]) => [path, shown(value)]) : []);
