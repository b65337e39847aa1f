import assert from "node:assert/strict";
import { makeCredentials } from "../../tests/support/nats/nats_credentials.ts";
import { STORES } from "../compose/mod.ts";
import { defaultOptions, type NatsTlsOptions } from "../config/mod.ts";
import { parseCommandLine } from "../config/with_files.ts";
import { configurationProblems, configurationWarnings } from "./check.ts";
import { settingsForCurrentRuntime } from "./runtime_needs.ts";

/** Returns what `-check` reports for a file and further flags. */
async function check(text: string, ...flags: string[]): Promise<string> {
  const read = (path: string) => {
    return path === "x.conf" ? text : Deno.readTextFileSync(path);
  };
  const parsed = parseCommandLine(["-check", "-c", "x.conf", ...flags], { read, env: () => undefined, stores: STORES });
  if (parsed.kind === "exit") {
    assert.equal(parsed.code, 1);
    return parsed.stderr + parsed.stdout;
  }
  assert.ok(parsed.kind === "run" && parsed.isCheck === true);
  return (await configurationProblems(parsed, read)).join("\n");
}

Deno.test("-check accepts what a server starts with", async () => {
  assert.equal(await check("port: 4222\njetstream { store_dir: data }"), "");
  assert.equal(await check('streaming { store: file, dir: d, cluster { node_id: a, peers: ["b", "c"] } }'), "");
});

Deno.test("-check reports what stops a start, and what a start only warns of", async () => {
  const cluster = 'streaming { store: file, dir: d, cluster { node_id: a, peers: ["b"], secret: short } }';
  assert.match(await check("port: {"), /x\.conf|line 1/);
  assert.match(await check("port: 4222", "-prot", "1"), /^flag provided but not defined: -prot/);
  assert.match(await check("authorisation { user: a, password: b }"), /security setting is ignored/);
  assert.match(await check("streaming { stor: file }"), /unknown streaming option "stor"/);
  assert.match(await check("write_deadline: 5"), /write_deadline/);
  assert.match(await check("streaming { store: file }"), /root directory must be specified/);
  assert.match(await check('streaming { nkey_seed_file: "seed" }'), /seed/);
  assert.match(await check(cluster), /cluster secret is too short/);
});

Deno.test("-check reports two listeners on one port", async () => {
  assert.match(await check("mqtt { port: 4222 }", "-js"), /^port 4222 is set for both clients and MQTT/);
  assert.match(await check("http: 7422, leafnodes { port: 7422 }"), /both monitoring and leaf nodes/);
  assert.equal(await check('listen: "10.0.0.1:4222", http: "127.0.0.1:4222"'), "");
});

Deno.test("-check reports a port that does not exist, and a remote's missing credentials", async () => {
  assert.match(await check("port: 70000"), /^port 70000 for clients does not exist/);
  const remote = 'leafnodes { remotes: [{ url: "nats-leaf://hub", credentials: "absent.creds" }] }';
  assert.match(await check(remote), /^unable to read leafnode credentials file "absent.creds"/);
});

Deno.test("-check warns of what the start needs and may yet get", () => {
  const warningsOf = (text: string) => {
    const parsed = parseCommandLine(["-check", "-c", "x.conf"], { read: () => text, env: () => undefined });
    assert.ok(parsed.kind === "run");
    return configurationWarnings(parsed).join("\n");
  };
  assert.match(warningsOf('log_file: "absent/directory/log"'), /^warning: the directory of log_file/);
  assert.equal(warningsOf('pid_file: "server.pid"'), "");
  const page = "http: 8222, streaming { page_login: true }\n";
  for (const logins of ["", "authorization { token: t }"]) {
    assert.match(warningsOf(page + logins), /nobody can sign in/);
  }
  assert.doesNotMatch(warningsOf(`${page}authorization { user: a, password: p }`), /sign in/);
  const cluster = 'streaming { cluster { node_id: a, peers: ["a", "b", "c"] } }\n';
  assert.match(warningsOf(cluster + declaring("A { num_replicas: 5 }")), /stream "A": num_replicas is 5, .* 3 nodes$/);
  assert.equal(warningsOf(cluster + declaring("A { num_replicas: 3 }")), "");
});

Deno.test("-t still starts the server", () => {
  const parsed = parseCommandLine(["-t", "-c", "x.conf"], { read: () => "port: 4222", env: () => undefined });
  assert.ok(parsed.kind === "run" && parsed.isCheck === undefined);
});

const declaring = (streams: string, limits = "") => `jetstream { store_dir: d, ${limits}\nstreams { ${streams} } }`;

Deno.test("-check reports the declarations that a new server would refuse", async () => {
  const [limit, large] = ["max_file_store: 3GB", "A { max_bytes: 2GB }"];
  assert.equal(await check(declaring(large, limit)), "");
  assert.match(
    await check(declaring(`${large}, B { max_bytes: 2GB }`, limit)),
    /^.*stream "B".*insufficient storage.*$/,
  );
  assert.match(await check(declaring("A { num_replicas: 3 }")), /stream "A".*replicas/);
  assert.match(await check(declaring("A { retention: workqueue, consumers { x {}, y {} } }")), /consumer "y"/);
  const accounts = "accounts { APP { jetstream { max_streams: 1 }, users: [{ user: u, password: p }] } }\n";
  assert.match(await check(accounts + declaring("A {}, B {}")), /^.*stream "B".*maximum number of streams.*$/);
  const cluster = 'streaming { cluster { node_id: a, peers: ["b", "c"] } }\n';
  assert.equal(await check(cluster + declaring("A { num_replicas: 3, consumers { x { num_replicas: 3 } } }")), "");
});

Deno.test("-check applies the limits of a preloaded account JWT to the declarations", async () => {
  const { config, credentials } = makeCredentials({ disk_storage: -1, streams: 1 });
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeTextFileSync(path, credentials);
    const operator = `${config}\nstreaming { credentials: ${JSON.stringify(path)} }\n`;
    assert.equal(await check(operator + declaring("A {}")), "");
    assert.match(await check(operator + declaring("A {}, B {}")), /^.*stream "B".*maximum number of streams.*$/);
  } finally {
    Deno.removeSync(path);
  }
});

Deno.test("-check reports MQTT topic filters that are given as subjects", async () => {
  assert.match(await check(declaring('A { subjects: ["sensors/+/heat/#"] }')), /write "sensors\.\*\.heat\.>"/);
  assert.match(await check(declaring('A { subjects: ["a.>"], consumers { x { filter_subject: "a.#" } } }')), /"a\.>"/);
  assert.equal(await check(declaring('A { subjects: ["c#.a/b", "c++.>"] }')), "");
});

Deno.test("-check suggests the key that was meant", async () => {
  const cases = {
    "prot: 1": "port",
    "jetsream {}\nstreaming { id: a }": "jetstream",
    "jetstream { stor_dir: d }": "store_dir",
    "streaming { store_limits { max_msg: 1 } }": "max_msgs",
    "tls { certfile: a }": "cert_file",
    "jetstream { buckets { b { histroy: 2 } } }": "history",
    [declaring("A { max_byte: 1 }")]: "max_bytes",
    [declaring('A { consumers { x { ackwait: "1s" } } }')]: "ack_wait",
  };
  for (const [text, key] of Object.entries(cases)) assert.match(await check(text), new RegExp(`did you mean "${key}"`));
  assert.doesNotMatch(await check("jetstream { colour: 1 }"), /did you mean/);
});

Deno.test("-check reports flags that need -js", async () => {
  assert.match(await check("port: 4222", "-sd", "data"), /only in memory, not in "data": -sd needs -js/);
  assert.match(await check("jetstream { store_dir: data }", "-store", "memory"), /only in memory, not in "data"/);
  assert.match(await check("port: 4222", "-mqtt", "1883"), /^mqtt requires JetStream[^\n]*$/);
});

Deno.test("the settings that an older runtime lacks are named", () => {
  const options = defaultOptions();
  const { nats } = options;
  nats.tls = nats.cluster.tls = { verify: false } as NatsTlsOptions;
  assert.deepEqual(settingsForCurrentRuntime(options), []);
  [nats.tls.verify, nats.cluster.port] = [true, 6222];
  assert.deepEqual(settingsForCurrentRuntime(options), ['"verify" of "tls"', '"tls" of "cluster"']);
});

Deno.test("-restore_mode leaves out whatever could fill a declared stream", () => {
  const text = `${declaring("A {}")}
    mqtt { port: 1883 }, websocket { port: 80, no_tls: true }
    leafnodes { port: 7422, remotes: [{ url: "nats-leaf://hub" }] }`;
  const parsed = parseCommandLine(["-c", "x.conf", "-restore_mode"], { read: () => text, env: () => undefined });
  assert.ok(parsed.kind === "run");
  const { declaredStreams, mqtt, webSocket, leafNodes: { port, remotes } } = parsed.options.nats;
  assert.deepEqual([declaredStreams, mqtt?.port, webSocket.port, port, remotes], [[], 0, 0, 0, []]);
  assert.match(parsed.warnings.join(), /start the server without this flag/);
});
