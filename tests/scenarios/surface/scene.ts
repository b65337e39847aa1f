/** Uses every part of JetStream once, and records the replies and the advisories. */
import type { Json, VirtualJetStream } from "../jetstream_api/virtual_jetstream.ts";

const SECOND = 1e9;
const EVERYTHING = {
  name: "S",
  description: "d",
  subjects: ["s.*"],
  first_seq: 2,
  placement: { tags: ["t"] },
  subject_transform: { src: "s.x", dest: "s.y" },
  republish: { src: "s.*", dest: "r.$1", headers_only: true },
  consumer_limits: { inactive_threshold: 3_600 * SECOND, max_ack_pending: 1_000 },
  subject_delete_marker_ttl: SECOND,
  allow_msg_ttl: true,
  allow_atomic: true,
  allow_batched: true,
  allow_msg_schedules: true,
};
const SOURCES = [
  { name: "S", opt_start_seq: 1, filter_subject: "s.a" },
  { name: "COUNTER", opt_start_time: "2020-01-01T00:00:00Z", subject_transforms: [{ src: "c", dest: "d" }] },
  { name: "FAR", external: { api: "far", deliver: "near" }, consumer: { name: "C", deliver_subject: "in" } },
];
const STREAMS = [
  EVERYTHING,
  { name: "COUNTER", subjects: ["c"], allow_msg_counter: true },
  { name: "QUIET", no_ack: true, discard: "new", discard_new_per_subject: true, max_msgs_per_subject: 1 },
  { name: "ASYNC", persist_mode: "async" },
  { name: "MIRROR", mirror: { name: "S" } },
  { name: "SOURCING", sources: SOURCES },
];
const PULL = { ack_policy: "explicit", max_batch: 9, max_expires: 60 * SECOND, max_bytes: 9_999 };
const PUSH = { deliver_subject: "pushed", idle_heartbeat: SECOND, flow_control: true };
const CONSUMERS: Readonly<Record<string, object>> = {
  PULL: { ...PULL, durable_name: "PULL", description: "d", sample_freq: "100", max_deliver: 2, backoff: [9 * SECOND] },
  PINNED: { ...PULL, priority_groups: ["g"], priority_policy: "pinned_client", priority_timeout: 60 * SECOND },
  PUSH: { ...PUSH, headers_only: true, rate_limit_bps: 1e9, mem_storage: true, filter_subjects: ["s.a", "s.b"] },
  QUEUE: { deliver_subject: "queued", deliver_group: "q", deliver_policy: "by_start_sequence", opt_start_seq: 1 },
  TIMED: { filter_subject: "s.a", deliver_policy: "by_start_time", opt_start_time: "2020-01-01T00:00:00Z" },
  COPYING: { ...PUSH, deliver_subject: "copied", direct: true, sourcing: true, ack_policy: "none" },
};

export class Scene {
  /** The replies by the end of their type; `publish` for the acks of publishes. */
  readonly replies = new Map<string, Json[]>();
  readonly #servers: VirtualJetStream;

  constructor(servers: VirtualJetStream) {
    this.#servers = servers;
  }

  async play(): Promise<void> {
    for (const config of STREAMS) await this.#api(`STREAM.CREATE.${config.name}`, config);
    await this.#publish();
    await this.#consume();
    await this.#transfer();
    await this.inspect();
    await this.#api("STREAM.UPDATE.S", { ...EVERYTHING, description: "e" });
    await this.#api("CONSUMER.RESET.S.PULL");
    await this.#api("CONSUMER.DELETE.S.TIMED");
    await this.#api("STREAM.PURGE.COUNTER");
    await this.#api("STREAM.DELETE.QUIET");
    for (const operation of ["STREAM.LEADER.STEPDOWN.S", "CONSUMER.LEADER.STEPDOWN.S.PULL"]) {
      await this.#api(operation);
      await this.#servers.clock.advance(5_000);
    }
  }

  async inspect(): Promise<void> {
    for (const { name } of [...STREAMS, { name: "MISSING" }]) {
      await this.#api(`STREAM.INFO.${name}`, { subjects_filter: ">", deleted_details: true });
    }
    for (const operation of ["INFO", "STREAM.NAMES", "STREAM.LIST", "CONSUMER.NAMES.S", "CONSUMER.LIST.S"]) {
      await this.#api(operation);
    }
  }

  async #publish(): Promise<void> {
    const batch = (id: string, ...more: string[]) => [`Nats-Batch-Id: ${id}`, "Nats-Batch-Sequence: 1", ...more];
    const headers = [["Nats-Msg-Id: 1"], ["Nats-Msg-Id: 1"], [], [], ["Nats-Expected-Last-Sequence: 1"]];
    for (const lines of [...headers, batch("a", "Nats-Batch-Commit: 1")]) await this.#ask("s.a", "x", lines);
    this.#servers.client.publish("s.a", "x", "", batch("left open"));
    await this.#ask("c", "", ["Nats-Incr: +1"]);
    await this.#api("STREAM.MSG.GET.S", { seq: 2 });
    await this.#api("STREAM.MSG.DELETE.S", { seq: 3 });
  }

  async #consume(): Promise<void> {
    const { client, clock } = this.#servers;
    client.collect("pushed");
    for (const [name, config] of Object.entries(CONSUMERS)) {
      await this.#api(`CONSUMER.CREATE.S.${name}`, { stream_name: "S", config: { name, ...config } });
    }
    for (const ack of ["+ACK", "+TERM why", "-NAK", "-NAK"]) {
      client.publish((await client.request("$JS.API.CONSUMER.MSG.NEXT.S.PULL", { batch: 1 }))!.reply, ack);
      await clock.advance(100);
    }
    client.send("$JS.API.CONSUMER.MSG.NEXT.S.PULL", { batch: 1, no_wait: true });
    await client.request("$JS.API.CONSUMER.MSG.NEXT.S.PINNED", { batch: 1, group: "g" });
    await this.#api("CONSUMER.PAUSE.S.TIMED", { pause_until: "2100-01-01T00:00:00Z" });
    for (const name of Object.keys(CONSUMERS)) await this.#api(`CONSUMER.INFO.S.${name}`);
    await this.#api("CONSUMER.UNPIN.S.PINNED", { group: "g" });
  }

  /** Both transfers time out, as do the open batch and the missing origin. */
  async #transfer(): Promise<void> {
    await this.#api("STREAM.SNAPSHOT.S", { deliver_subject: "chunks" });
    await this.#api("STREAM.RESTORE.R", { config: { name: "R" }, state: {} });
    await this.#servers.clock.advance(120_000);
  }

  #api(operation: string, body: string | object = ""): Promise<void> {
    return this.#ask(`$JS.API.${operation}`, body);
  }

  async #ask(subject: string, body: string | object, lines: readonly string[] = []): Promise<void> {
    const reply = await this.#servers.client.json(subject, body, lines);
    const type = reply.type?.split(".").at(-1) ?? "publish";
    this.replies.set(type, [...this.replies.get(type) ?? [], reply]);
  }
}
