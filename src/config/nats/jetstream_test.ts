import assert from "node:assert/strict";
import { parseCommandLine } from "../with_files.ts";
import type { Options } from "../options.ts";

function parse(text: string, ...flags: string[]): Options | string {
  const parsed = parseCommandLine([...flags, "-c", "x.conf"], { read: () => text, env: () => undefined });
  return parsed.kind === "run" ? parsed.options : parsed.kind === "exit" ? parsed.stderr : "";
}

Deno.test("the key and cipher of the jetstream block encrypt the store", () => {
  const encryptionOf = (text: string, ...flags: string[]) => {
    const { streaming, nats } = parse(text, ...flags) as Options;
    assert.ok(!JSON.stringify(nats).includes("s3cret"));
    return [streaming.encrypt, streaming.encryptionKey, streaming.encryptionCipher];
  };
  assert.deepEqual(encryptionOf("jetstream { key: s3cret }"), [true, "s3cret", ""]);
  assert.deepEqual(encryptionOf("jetstream { ek: s3cret, cipher: ChaChaPoly }"), [true, "s3cret", "CHACHA"]);
  assert.deepEqual(encryptionOf("jetstream { key: s3cret }", "-encryption_key", "s3cret"), [true, "s3cret", ""]);
  assert.deepEqual(encryptionOf('jetstream { key: "", cipher: aes }'), [false, null, ""]);
  assert.deepEqual(encryptionOf("jetstream { key: s3cret, enabled: false }"), [false, null, ""]);
  assert.match(parse("jetstream { key: a }", "-encryption_key", "b") as string, /set one key/);
  assert.match(parse("jetstream { key: a, cipher: des }") as string, /Unknown cipher type: "des"/);
});

Deno.test("storage limits are numbers or strings with a unit", () => {
  const limitsOf = (text: string) => (parse(`jetstream { ${text} }`) as Options).nats.jetstreamLimits;
  assert.deepEqual(limitsOf('max_file_store: 1MB, max_mem: "2G"'), { file: 2 ** 20, memory: 2 ** 31 });
  assert.deepEqual(limitsOf('max_file: "10Gi", max_memory_store: -1'), { file: 10 * 2 ** 30, memory: -1 });
  assert.equal(limitsOf("domain: d"), undefined);
  assert.match(parse("jetstream { max_file: much }") as string, /max_file must be a size/);
});

Deno.test("a quoted number or boolean gets a hint after the Go server's error", () => {
  assert.match(parse('port: "4222"') as string, /interface conversion.*\nx.conf:1:0: hint: remove the quotes/);
  assert.match(parse('jetstream { enabled: "true" }') as string, /hint: remove the quotes/);
  assert.doesNotMatch(parse("port: many") as string, /hint/);
});

Deno.test("the server's limits are read, and those without effect are named", () => {
  const text = 'jetstream { limits { max_ack_pending: 9, duplicate_window: "30s", max_ha_assets: 2, other: 1,' +
    'batch { max_msgs: 5, timeout: "2s", max_inflight_per_stream: 3, max_inflight_total: -1, other: 1 } } }';
  const { nats } = parse(text) as Options;
  assert.deepEqual(nats.jetstreamServerLimits, {
    max_ack_pending: 9,
    duplicate_window: 30e9,
    max_ha_assets: 2,
    batch: { max_msgs: 5, timeout: 2_000, max_inflight_per_stream: 3 },
  });
  assert.deepEqual(nats.jetstreamUnused, ["limits.other", "limits.batch.other"]);
});
