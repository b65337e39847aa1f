/**
 * Lifetimes against a model that knows the true time. Clocks are offset, step both ways and are reset at each start. Nodes
 * stop, lose power, lose their disks and hand over the leadership. `TIME_SEEDS=first-last` runs other seeds.
 */
import assert from "node:assert/strict";
import { nanosFromMillis } from "../../../src/protocol/units.ts";
import { MqttSite, type SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { rounds } from "../../support/series.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";

const [SECOND, HOUR, DAY] = [1_000, 3_600_000, 86_400_000];
const LIFETIME = 30 * SECOND;
/** The precision of the elapsed time. */
const EARLY = 2 * SECOND;
/** The scans for expired messages, and that precision. */
const LATE = 4 * SECOND;
/** Timestamps do not follow a clock that is set back by less than a minute, so its messages can be late by the step. */
const SMALL_STEP_MAX = 61 * SECOND;
/** A start may lose the running time since the last record: a quarter of the run, or this much and a second. */
const UNRECORDED_MIN = 5 * SECOND;
const EVENTS = 24;
const NANOS = LIFETIME * 1e6;
const STREAMS = {
  channel: { subjects: ["channel"], max_age: NANOS },
  indexed: { subjects: ["indexed.*"], max_age: NANOS },
  mixed: { subjects: ["mixed"], max_age: NANOS, allow_msg_ttl: true },
  ttl: { subjects: ["ttl"], allow_msg_ttl: true },
  kept: { subjects: ["kept"], duplicate_window: NANOS },
};

interface Lifetime {
  readonly name: string;
  /** The true time before it began, and the time that the server had run afterwards. */
  readonly begunAt: number;
  readonly ranBefore: number;
  /** By how much a small step may have raised its timestamp. */
  readonly raised: number;
  lasts(): Promise<boolean>;
  /** Asking begins it again. */
  readonly isAskedOnce?: true;
}

class Model {
  readonly random: SeededRandom;
  readonly errors = new Map<SiteNode, number>();
  lifetimes: Lifetime[] = [];
  /** The timestamps of the stream `kept`, in milliseconds. */
  readonly stamps: number[] = [];
  /** The times that the server has shown. */
  readonly walls: number[] = [];
  /** The time that has certainly counted. */
  ran = 0;
  /** How far ahead the server's time has been for long enough to be recorded. */
  highest = -Infinity;
  startedAt = 0;
  count = 0;
  wire: { readonly clock: object; readonly nats: NatsWire } | undefined;
  readonly history: string[] = [];

  constructor(readonly site: MqttSite, seed: number) {
    this.random = new SeededRandom(seed);
  }

  get now(): number {
    return this.site.clock.now();
  }

  get trueWall(): number {
    return Number(this.site.clock.wall() / 1_000_000n);
  }

  anyError(): number {
    const [in1970, sameDate] = [5_000 - this.trueWall, -60 * DAY - this.now];
    return this.random.pick([0, 0, 0, 5 * SECOND, HOUR, -HOUR, DAY, -DAY, 3_650 * DAY, in1970, sameDate, sameDate]);
  }

  setClock(node: SiteNode, error: number): void {
    this.errors.set(node, error);
    this.history.push(`${Math.round(this.now)}: the clock of ${node.name} is off by ${Math.round(error)}`);
    node.setClockError(nanosFromMillis(Math.round(error)));
  }

  async api(subject: string, body: object = {}) {
    return await (await this.nats()).api(subject, body);
  }

  /** Returns the connection to the leader's process. */
  async nats(): Promise<NatsWire> {
    const leader = this.site.leader!;
    if (this.wire?.clock !== leader.clock) this.wire = { clock: leader.clock, nats: await leader.nats() };
    return this.wire.nats;
  }

  async publish(subject: string, header = "A: b") {
    const [nats, reply] = [await this.nats(), `reply.${++this.count}`];
    await nats.subscribe(reply);
    await nats.publish(subject, "x", { reply, headers: `NATS/1.0\r\n${header}\r\n\r\n` });
    const ack = JSON.parse((await nats.next(reply)).payload);
    assert.equal(ack.error, undefined);
    if (ack.stream === "kept" && !ack.duplicate) {
      this.stamps[ack.seq - 1] = Date.parse((await this.api("STREAM.MSG.GET.kept", { seq: ack.seq })).message.time);
    }
    return ack;
  }

  async serverTime(): Promise<number> {
    const wall = Date.parse((await this.api("STREAM.INFO.kept")).ts);
    return this.walls.push(wall), wall;
  }

  async begin(): Promise<void> {
    const [name, begunAt] = [`n${++this.count}`, this.now];
    const wall = await this.serverTime();
    const raised = Math.max(...this.walls.map((each) => each - wall).filter((by) => by <= SMALL_STEP_MAX));
    const add = (kind: string, lasts: Lifetime["lasts"], more = {}) =>
      this.lifetimes.push({ name: `${kind} ${name}`, begunAt, ranBefore: this.ran, raised, lasts, ...more });
    for (const subject of ["channel", "indexed.a", "mixed", "ttl"]) {
      const { stream, seq } = await this.publish(subject, subject === "ttl" ? `Nats-TTL: ${LIFETIME}ms` : undefined);
      add(stream, async () => (await this.api(`STREAM.MSG.GET.${stream}`, { seq })).message !== undefined);
    }
    const id = `Nats-Msg-Id: ${name}`;
    await this.publish("kept", id);
    add("id", async () => (await this.publish("kept", id)).duplicate === true);
    const seconds = LIFETIME / SECOND;
    const device = await this.site.leader!.connect(name, { properties: { sessionExpiryInterval: seconds } });
    await device.publish(name, "x", 1, { retain: true, properties: { messageExpiryInterval: seconds } });
    await device.disconnect();
    add("session", async () => (await this.site.leader!.connect(name, { clean: false })).connack.sessionPresent, {
      isAskedOnce: this.random.chance(0.5) || undefined,
    });
    add("retained", async () => {
      const reader = await this.site.leader!.connect("reader");
      await reader.subscribe(name);
      return (await reader.drain()).length > 0;
    });
    await this.run(500);
  }

  /** Lets time pass while a leader serves. */
  async run(duration: number): Promise<void> {
    await this.site.sleep(duration);
    this.ran += duration;
  }

  async awaitLeader(): Promise<void> {
    const { site } = this;
    await site.until(() => site.leader !== undefined && site.nodes.every(({ server }) => server !== undefined));
    await site.sleep(2 * SECOND);
    await site.until(() => site.leader !== undefined);
  }

  async end(node: SiteNode): Promise<void> {
    const how = this.random.pick(["stops", "is killed", "loses power"]);
    this.history.push(`${Math.round(this.now)}: ${node.name} ${how}`);
    if (how === "stops") await node.stop();
    else node.kill(how === "loses power");
  }

  /** A process that starts with a clock that it cannot trust continues from the last record. */
  loseUnrecorded(): void {
    this.ran -= Math.max(UNRECORDED_MIN, (this.now - this.startedAt) / 4) + SECOND;
  }

  async step(): Promise<void> {
    const error = this.anyError();
    for (const node of this.site.nodes) if (this.random.chance(0.7)) this.setClock(node, error);
    await this.run(this.site.nodes.length === 1 ? 1_100 : 100);
  }

  /** The other nodes go on, so any clock may follow. */
  async restartOne(): Promise<void> {
    const node = this.random.pick(this.site.nodes);
    await this.end(node);
    this.setClock(node, this.anyError());
    if (this.random.chance(0.25)) node.files = new MemoryFiles();
    await this.site.sleep(this.random.pick([0, 3 * SECOND]));
    node.start();
    await this.awaitLeader();
    await this.site.until(() => this.isWhole());
    this.loseUnrecorded();
  }

  async isWhole(): Promise<boolean> {
    const { members = [] } = await this.site.leader?.page("/streaming/clusterz") ?? {};
    return members.filter(({ voter }: { voter: boolean }) => voter).length === this.site.nodes.length;
  }

  /**
   * No server can tell downtime from most clocks being set further ahead than ever while all nodes are down, nor notice that
   * they were set back by less than the downtime.
   */
  async restartAll(): Promise<void> {
    const { nodes } = this.site;
    await this.run(nodes.length === 1 ? 0 : 3 * SECOND);
    this.noteHighest();
    await Promise.all(nodes.map((node) => this.end(node)));
    this.loseUnrecorded();
    await this.site.sleep(this.random.pick([0, 2, 10]) * SECOND);
    const free = nodes.length > 1 ? this.random.pick(nodes) : undefined;
    for (const node of nodes) {
      const error = this.anyError();
      const limit = Math.max(this.highest, 5_000 - this.trueWall);
      this.setClock(node, node !== free && error > limit - HOUR / 2 ? limit : error);
      node.start();
    }
    this.startedAt = this.now;
    await this.awaitLeader();
  }

  noteHighest(): void {
    const errors = [...this.errors.values()].sort((a, b) => a - b), agreed = errors[errors.length >> 1]!;
    if (new Date(this.trueWall + agreed).getUTCFullYear() >= 2025) this.highest = Math.max(this.highest, agreed);
  }

  async handOver(): Promise<void> {
    const node = this.random.pick(this.site.followers);
    this.history.push(`${Math.round(this.now)}: ${node.name} is to lead`);
    await this.api("STREAM.LEADER.STEPDOWN.kept", { placement: { preferred: node.name } });
    await this.awaitLeader();
  }

  async checkLifetimes(): Promise<void> {
    const left: Lifetime[] = [];
    for (const each of this.lifetimes) {
      const age = this.now - each.begunAt;
      const mustHaveEnded = this.ran - each.ranBefore > LIFETIME + LATE + each.raised;
      const isSession = each.name.startsWith("session");
      if (isSession && !mustHaveEnded && !(each.isAskedOnce && age > LIFETIME / 2)) {
        left.push(each);
        continue;
      }
      const lasts = await each.lasts();
      assert.ok(lasts || this.now - each.begunAt >= LIFETIME - EARLY, `${each.name} has ended after ${age} ms`);
      assert.ok(!lasts || !mustHaveEnded, `${each.name} of ${each.begunAt} lasts at ${this.now}`);
      if (lasts && !isSession) left.push(each);
    }
    this.lifetimes = left;
  }

  async checkStartByTime(): Promise<void> {
    const time = this.random.pick(this.stamps) + this.random.pick([-1, 0, 1]);
    const config = {
      ack_policy: "none",
      deliver_policy: "by_start_time",
      opt_start_time: new Date(time).toISOString(),
    };
    const { num_pending: pending } = await this.api("CONSUMER.CREATE.kept", { stream_name: "kept", config });
    const first = this.stamps.findIndex((stamp) => stamp >= time);
    assert.equal(pending, first < 0 ? 0 : this.stamps.length - first, `the start at ${time} of ${this.stamps}`);
  }

  async play(): Promise<void> {
    const { site, random } = this;
    for (const node of site.nodes) node.kill();
    const error = this.anyError();
    for (const node of site.nodes) {
      node.files = new MemoryFiles();
      this.setClock(node, random.chance(0.7) ? error : this.anyError());
      node.start();
    }
    await this.awaitLeader();
    for (const [name, config] of Object.entries(STREAMS)) await this.api(`STREAM.CREATE.${name}`, { name, ...config });
    await this.begin();
    await this.run(SECOND);
    this.noteHighest();
    const events = ["begin", "begin", "step", "step", "restartAll", "wait", "wait"] as const;
    for (let i = 0; i < EVENTS; i++) {
      const event = random.pick([
        ...events,
        ...site.nodes.length > 1 ? ["restartOne", "restartOne", "handOver"] as const : [],
      ]);
      this.history.push(`${Math.round(this.now)}: ${event}`);
      await (event === "wait" ? this.run(random.between(1, 15) * SECOND) : this[event]());
      await this.checkLifetimes();
      await this.checkStartByTime();
      await this.serverTime();
    }
    while (this.lifetimes.length > 0) await this.run(5 * SECOND).then(() => this.checkLifetimes());
  }
}

const [first, last = first] = Deno.env.get("TIME_SEEDS")?.split("-").map(Number) ?? [];
for (const [nodes, seeds] of [[1, rounds(6, 60)], [3, rounds(1, 15)]] as const) {
  for (let seed = first ?? 1; seed <= (last ?? seeds); seed++) {
    Deno.test(`lifetimes on ${nodes} node(s) follow the true time, seed ${seed}`, async () => {
      const model = new Model(new MqttSite({ nodes, seed }), seed);
      await model.site.run(() => model.play()).catch((error) => {
        console.error(model.history.join("\n"));
        throw error;
      });
    });
  }
}
