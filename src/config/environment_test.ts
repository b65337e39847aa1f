/** How environment variables affect the options. */
import assert from "node:assert/strict";
import { fixture, optionsOf, parse } from "../../tests/support/command_lines.ts";
import { optionsOfServers } from "./with_files.ts";

Deno.test("a key without encryption enabled warns that nothing is encrypted", () => {
  const warnings = (line: string, key: string) => {
    const result = parse(line, fixture({}, { NATS_STREAMING_ENCRYPTION_KEY: key }));
    return result.kind === "run" && result.warnings;
  };
  assert.deepEqual(warnings("-store file -dir d", "k"), [
    "messages are stored without encryption, although NATS_STREAMING_ENCRYPTION_KEY is set: the option -encrypt is missing",
  ]);
  assert.deepEqual([warnings("-store file -dir d -encrypt", "k"), warnings("-store file -dir d", "")], [[], []]);
  assert.deepEqual(warnings("", "k"), []);
});

Deno.test("names and passwords from the environment are text, whatever they look like", () => {
  const file = `authorization { users: [ { user: $X, password: $X } ] }
    streaming { id: $X, store: file, dir: d, password: $X, cluster { node_id: $X, peers: [$X, b] } }`;
  // Container names, passwords with spaces, and password hashes.
  for (
    const X of [
      "3e567890abcd",
      "12e456789012",
      "123456789012",
      "007",
      "on",
      "the nodes' secret",
      "$2b$11$7DvMzwkXDniS9",
    ]
  ) {
    const { nats, streaming } = optionsOf("-c a.conf", fixture({ "a.conf": file }, { X }));
    const { user, password } = nats.users[0]!;
    const { clusterId, cluster } = streaming;
    assert.deepEqual([user, password, clusterId, streaming.password, cluster.nodeId], Array(5).fill(X));
    assert.deepEqual(cluster.peers, ["b"]);
  }
});

Deno.test("the environment's encryption key wins where encryption is on, and does not switch it on", () => {
  const env = { NATS_STREAMING_ENCRYPTION_KEY: "of the environment" };
  assert.equal(optionsOf("", fixture({}, env)).streaming.encryptionKey, null);
  assert.equal(optionsOf("", fixture({}, env)).streaming.encrypt, false);
  assert.equal(optionsOf("-encryption_key flag", fixture({}, env)).streaming.encryptionKey, "of the environment");
  assert.equal(optionsOf("-encrypt", fixture({}, env)).streaming.encryptionKey, "of the environment");
});

Deno.test("a command that connects to a server does not need the variables for the server's name or directory", () => {
  const text = "port: 4333, server_name: $NODE, streaming { id: shop, cluster { node_id: $NODE, peers: [$A, b] } }";
  const io = (text: string) => ({ read: () => text, env: () => undefined });
  const { nats, streaming } = optionsOfServers(["-c", "x.conf"], io(text));
  assert.deepEqual([nats.port, streaming.clusterId, streaming.cluster.peers], [4333, "shop", ["b"]]);
  for (const needed of ["port: $PORT", "streaming { id: $ID }", "streaming { password: $SECRET }"]) {
    assert.throws(
      () => optionsOfServers(["-c", "x.conf"], io(needed)),
      /variable reference for '\w+' on line 1 can not/,
    );
  }
});
