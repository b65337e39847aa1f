/** Extreme input for JetStream's API and its publishes. */
import type { Shape, Target, Wire } from "./target.ts";
import { deep, headerBlocks, MAX_PAYLOAD, near, times, withHeaders } from "./texts.ts";

async function client(target: Target): Promise<Wire> {
  return (await target.nats()).flush("SUB the.reply 1\r\n");
}

function api(wire: Wire, subject: string, request: object | string = ""): Promise<Wire> {
  const text = typeof request === "string" ? request : JSON.stringify(request);
  return wire.ask("MSG the.reply", `PUB $JS.API.${subject} the.reply ${text.length}\r\n${text}\r\n`);
}

/** As many as fit into a request. */
function patterns(prefix: string, length: number, level = "a."): string[] {
  return times(Math.min(10_000, (MAX_PAYLOAD - 200) / (length + 3)), (i) => deep(`${prefix}.${i}`, length, level));
}

async function withStream(target: Target, config: object, script: (wire: Wire) => Promise<unknown>): Promise<void> {
  const wire = await client(target);
  await api(wire, "STREAM.CREATE.S", { name: "S", subjects: ["s.>"], allow_direct: true, ...config });
  await script(wire);
  await api(await client(target), "STREAM.DELETE.S");
}

const LENGTHS = [20, 100, 1_000, 4_096];

export const JETSTREAM_SHAPES: Record<string, Shape> = {
  "JetStream: deep and wide JSON": async (target, random) => {
    const depth = near(31, random);
    const values = [
      "[".repeat(depth) + "]".repeat(depth),
      "[".repeat(500_000) + "]".repeat(500_000),
      `[${times(340_000, () => "{}")}]`,
      `[${times(500_000, () => "0")}]`,
      `{${times(100_000, (i) => `"${i.toString(36)}":""`)}}`,
      "9".repeat(1_000_000),
      `"${"\\n".repeat(500_000)}"`,
    ];
    for (const value of values) {
      const key = random.pick(["subjects", "sources", "metadata", "max_age", "description", "unknown"]);
      await api(await client(target), "STREAM.CREATE.J", `{"name":"J","${key}":${value}}`);
    }
    await api(await client(target), "STREAM.DELETE.J");
  },
  "JetStream: streams with deep subjects": async (target, random) => {
    const [wire, length] = [await client(target), random.pick(LENGTHS)];
    const names = times(8, (i) => `D${i}`);
    for (const name of names) await api(wire, `STREAM.CREATE.${name}`, { name, subjects: patterns(name, length) });
    for (const name of names) await api(wire, `STREAM.DELETE.${name}`);
  },
  "JetStream: many sources": (target, random) => {
    const sources = times(near(10_000, random), (i) => ({ name: `O${i}` }));
    return withStream(target, { sources }, (wire) => api(wire, "STREAM.INFO.S"));
  },
  "JetStream: many large requests at once": async (target) => {
    const text = JSON.stringify({ offset: 0 }).padStart(MAX_PAYLOAD - 1, " ").replace(/^ /, "{").replace(/\{"/, '"');
    const request = `PUB $JS.API.STREAM.NAMES other ${text.length}\r\n${text}\r\n`;
    const wire = await client(target);
    for (let i = 0; i < 3; i++) await wire.send(...times(10, () => request));
    await api(wire, "INFO");
  },
  "JetStream: consumers with deep filters": (target, random) =>
    withStream(target, {}, async (wire) => {
      const filters = patterns("s", random.pick(LENGTHS), random.pick(["a.", "*."]));
      await wire.ask("MSG the.reply", `PUB ${deep("s.0", 4_000)} the.reply 0\r\n\r\n`);
      for (let i = 0; i < 8; i++) {
        const config = { durable_name: `C${i}`, ack_policy: "explicit", filter_subjects: filters };
        await api(wire, `CONSUMER.CREATE.S.C${i}`, { stream_name: "S", config });
      }
      await api(wire, "DIRECT.GET.S", { multi_last: filters });
    }),
  "JetStream: deep subjects and many headers": (target) =>
    withStream(target, { max_msgs_per_subject: 1 }, async (wire) => {
      const length = target.maxControlLine - 32;
      await wire.flush(...times(2e6 / length, (i) => `PUB ${deep(`s.${i}`, length)} 0\r\n\r\n`));
      for (const block of [65_535, MAX_PAYLOAD].flatMap((size) => headerBlocks(size))) {
        await wire.ask("MSG the.reply", withHeaders("HPUB s.h the.reply", block));
      }
      await api(wire, "STREAM.INFO.S", { subjects_filter: deep("s", 4_000, "*.") });
      await api(wire, "STREAM.PURGE.S", { filter: deep("s", 4_000, "*.") });
    }),
};
