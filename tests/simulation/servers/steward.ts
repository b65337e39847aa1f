/**
 * Manages a channel through admin commands alone, one at a time, and retries each until it gets a reply. The command
 * must then have been executed exactly once, whichever node leads.
 */
import { MsgProto } from "../../../src/protocol/messages/client_messages.ts";
import { type AdminCommand, adminSubject, COPIED_HEAD } from "../../../src/protocol/administration.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import type { MemoryBus } from "../../support/virtual/memory_bus.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { Violation } from "../simulation.ts";
import type { Host } from "./host.ts";
import type { ServerSimulation } from "./server_simulation.ts";
import { CLUSTER } from "./simulated_node.ts";

const CHANNEL = "steward";
const REQUEST: Millis = 600;
const PAUSE: Millis = 40;
/** Below every configured limit. */
const MESSAGES_MAX = 15;
const LINE_END = 0x0a;
const BROKEN_DISK = /injected failure|no space left/;

interface Durable {
  lastSent: Sequence;
  pending: Sequence[];
}

/** The expected state of the channel. */
interface Model {
  readonly incarnation: number;
  /** By sequence. */
  readonly texts: Map<Sequence, string>;
  first: Sequence;
  last: Sequence;
  readonly durables: Map<string, Durable>;
}

// deno-lint-ignore no-explicit-any -- a test reads what it expects
type BusReply = any;

/** All hosts lost power, so the effects of earlier commands may be lost. */
class Lost extends Error {
  override readonly name = "Lost";
}

export class Steward {
  readonly #sim: ServerSimulation;
  readonly #random: SeededRandom;
  readonly #bus: MemoryBus;
  #model: Model | undefined;
  #count = 0;
  #losses = 0;
  #orders = 0;
  #isDone = false;

  constructor(sim: ServerSimulation, seed: number) {
    this.#sim = sim;
    this.#random = new SeededRandom(seed);
    this.#bus = sim.net.connect("steward");
    this.#work().catch((error) => sim.failed(error));
  }

  get isSettled(): boolean {
    return this.#isDone && this.#losses === this.#sim.losses;
  }

  get lack(): string {
    return `${this.#orders} orders, ${this.isSettled ? "settled" : "not settled"}`;
  }

  async #work(): Promise<void> {
    const sim = this.#sim;
    while (!this.isSettled) {
      this.#isDone = false;
      this.#losses = sim.losses;
      try {
        await this.#begin();
        do await this.#act(); while (sim.injectsFaults);
        this.#isDone = true;
      } catch (error) {
        if (!(error instanceof Lost)) throw error;
      }
      while (this.isSettled && !sim.injectsFaults) await this.#wait(PAUSE);
    }
  }

  #wait(time: Millis): Promise<void> {
    const { clock } = this.#sim;
    return new Promise((resolve) => void clock.wakeAt(clock.now() + time, resolve));
  }

  /** Retries a command until it gets a reply. */
  async #ask(order: AdminCommand, request: object, bytes?: Uint8Array): Promise<BusReply> {
    const head = new TextEncoder().encode(`${JSON.stringify(request)}\n`);
    const payload = new Uint8Array([...head, ...bytes ?? []]);
    for (;;) {
      const response = await this.#bus.request(adminSubject(CLUSTER, order), payload, REQUEST);
      if (this.#losses !== this.#sim.losses) throw new Lost();
      if (response.kind === "reply") {
        this.#orders++;
        const end = response.payload.indexOf(LINE_END);
        const text = new TextDecoder().decode(end < 0 ? response.payload : response.payload.subarray(0, end));
        return { ...JSON.parse(text), bytes: end < 0 ? undefined : response.payload.slice(end + 1) };
      }
      await this.#wait(PAUSE);
    }
  }

  /** Sends a command that must succeed. */
  async #order(order: AdminCommand, request: object, bytes?: Uint8Array): Promise<BusReply> {
    let response = await this.#ask(order, request, bytes);
    while (BROKEN_DISK.test(response.error)) {
      await this.#wait(PAUSE);
      response = await this.#ask(order, request, bytes);
    }
    this.#sim.note(`steward: ${order}`);
    if (response.error === undefined && response.shared_since === undefined) return response;
    throw new Violation("ordered once", `${order} ${JSON.stringify(request)}: ${JSON.stringify(response)}`);
  }

  async #begin(): Promise<void> {
    this.#model = undefined;
    // The channel may be left over from an incarnation that was lost.
    await this.#ask("channel.rm", { channel: CHANNEL });
    const last = this.#random.pick([0, 0, 7]);
    const { incarnation } = await this.#order("restore.channel", { channel: CHANNEL, after: last });
    this.#model = { incarnation, texts: new Map(), first: last + 1, last, durables: new Map() };
  }

  async #act(): Promise<void> {
    const model = this.#model!;
    const { texts, durables, first, last } = model;
    const random = this.#random;
    const what = random.pick(
      ["messages", "messages", "purge", "durable", "reset", "forget", "remove", "rest"] as const,
    );
    const name = random.pick(["one", "two"]);
    const durable = durables.get(name);
    if (what === "messages" && texts.size < MESSAGES_MAX) {
      await this.#order("restore.messages", this.#seen(model), this.#messages(model, random.between(1, 5)));
    } else if (what === "purge") {
      const before = random.between(first, last + 1);
      await this.#order("channel.purge", { ...this.#seen(model), before });
      for (const sequence of texts.keys()) if (sequence < before) texts.delete(sequence);
      model.first = Math.max(first, before);
    } else if (what === "durable" && durable === undefined && last > 0) {
      const lastSent = random.between(0, last);
      const pending = Array.from({ length: lastSent }, (_, i) => i + 1).filter((each) =>
        each >= first && random.chance(0.3)
      );
      const shape = { client_id: "next", durable_name: name, max_inflight: 5, ack_wait: 1 };
      const runs = pending.flatMap((each) => [each, each]);
      await this.#order("restore.durable", { ...this.#seen(model), ...shape, last_sent: lastSent, pending: runs });
      durables.set(name, { lastSent, pending });
    } else if (what === "reset" && durable !== undefined) {
      const sequence = random.between(1, last + 1);
      await this.#order("sub.reset", { ...this.#seen(model), ids: [await this.#numberOf(name)], sequence });
      durables.set(name, { lastSent: sequence - 1, pending: [] });
    } else if (what === "forget" && durable !== undefined) {
      await this.#order("sub.rm", { ...this.#seen(model), ids: [await this.#numberOf(name)] });
      durables.delete(name);
    } else if (what === "remove" && random.chance(0.3)) return await this.#begin();
    else await this.#wait(random.between(1, 80));
    await this.#compare(model);
  }

  #seen({ incarnation, last }: Model): object {
    return { channel: CHANNEL, incarnation, last_seq: last };
  }

  /** Adds `count` messages to the model, and returns them encoded for a restore. */
  #messages(model: Model, count: number): Uint8Array {
    const copied: number[] = [];
    for (let i = 0; i < count; i++) {
      const text = `steward ${++this.#count}`;
      const timestamp = BigInt(this.#count) * 1_000n;
      model.texts.set(++model.last, text);
      const data = new TextEncoder().encode(text);
      const message = MsgProto.encode({ sequence: 99, subject: "elsewhere", data, timestamp });
      const head = new Uint8Array(COPIED_HEAD);
      new DataView(head.buffer).setUint32(0, message.length, true);
      copied.push(...head, ...message);
    }
    return new Uint8Array(copied);
  }

  async #numberOf(durable: string): Promise<number> {
    const { subscriptions } = await this.#order("sub.info", { channel: CHANNEL, subscription: durable });
    return subscriptions[0].id;
  }

  /** A backup must contain exactly the effects of the commands. */
  async #compare(model: Model): Promise<void> {
    const { items: [channel, ...subscriptions] } = await this.#order("backup.state", { channels: [CHANNEL] });
    const { first_seq, last_seq } = channel;
    const found = subscriptions.map(({ durable_name, last_sent, pending }: BusReply) => {
      const ofRuns = (runs: number[]): number[] =>
        runs.flatMap((from, i) => i % 2 ? [] : Array.from({ length: runs[i + 1]! - from + 1 }, (_, at) => from + at));
      return `${durable_name} ${last_sent} ${ofRuns(pending).filter((each) => each >= model.first)}`;
    });
    const wanted = [...model.durables].map(([name, { lastSent, pending }]) => {
      return `${name} ${lastSent} ${pending.filter((each) => each >= model.first)}`;
    });
    this.#same("stands at", [first_seq, last_seq], [model.first, model.last]);
    this.#same("has durables", found.toSorted(), wanted.toSorted());
    if (model.texts.size === 0) return;
    const copy = await this.#order("backup.read", { ...this.#seen(model), from: 1, to: model.last });
    this.#same("has messages", [copy.first, ...textsIn(copy.bytes)], [model.first, ...model.texts.values()]);
  }

  /** Checks the store of `host` after healing. */
  compareStore({ name, node }: Host): void {
    const messages = node!.server!.recorder.channels.get(CHANNEL)?.messages;
    const texts: string[] = [];
    messages?.read(1, messages.last, Infinity, (_sequence, buffer, start, end) => {
      texts.push(new TextDecoder().decode(MsgProto.decode(buffer, start, end).data));
      return true;
    });
    this.#same(`is stored by ${name} as`, texts, [...this.#model!.texts.values()]);
  }

  #same(what: string, found: readonly unknown[], wanted: readonly unknown[]): void {
    if (found.join("; ") === wanted.join("; ")) return;
    throw new Violation("ordered once", `the channel ${what} ${found.join("; ")}, ordered was ${wanted.join("; ")}`);
  }
}

function textsIn(bytes: Uint8Array): string[] {
  const texts: string[] = [];
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  for (let at = 0; at < bytes.length;) {
    const start = at + COPIED_HEAD;
    at = start + view.getUint32(at, true);
    texts.push(new TextDecoder().decode(MsgProto.decode(bytes, start, at).data));
  }
  return texts;
}
