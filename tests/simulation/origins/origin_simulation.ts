/**
 * A hub copies a stream of an edge host over a leaf connection. Both crash, the link fails, and the host has a wrong clock
 * and may deny lookups. The hub may purge its copies. In two seeds of three the origin is also recreated, and reverted to earlier disks.
 */
import { nanosFromMillis } from "../../../src/protocol/units.ts";
import {
  ALL,
  ask,
  edgeConfig,
  HUB,
  MIRROR,
  payloadsOf,
  recreateOutbox,
  replaceDisk,
  withOrigin,
} from "../../scenarios/operations/edge_site.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { SiteSimulation } from "../mqtt/site_simulation.ts";
import { type Simulation, Violation } from "../simulation.ts";

const STEPS = 24;
/** Longer than a copy waits for an origin that withholds its info. */
const RECOVERY = 240_000;
const CLOCK_ERRORS = [0, 0, -30_000, 30_000, -3_600_000, 3_600_000];

class OriginSimulation extends SiteSimulation {
  readonly #retention = this.random.pick(["limits", "interest", "workqueue"]);
  readonly #copy = this.random.pick([ALL, ALL, MIRROR]);
  readonly #denied = this.random.pick(["nothing", "nothing", "STREAM.MSG.>", "STREAM.>"]);
  readonly #isFiltered = this.random.chance(0.3);
  readonly #isUntouched = this.random.seed % 3 === 0;
  /** The payloads that the present origin owes the copy, by sequence. */
  #owed = new Map<number, string>();
  readonly #backups: { readonly disk: MemoryFiles; readonly owed: ReadonlyMap<number, string> }[] = [];
  #published = 0;
  /** The hub has logged that it continues without evidence. */
  #hasWarned = false;
  /** The copies that the hub has removed. */
  readonly #purged: string[] = [];
  #edge!: SiteNode;

  async script(): Promise<void> {
    const { random } = this;
    this.note(
      `${
        this.#copy === ALL ? "source" : "mirror"
      } of ${this.#retention}, ${this.#denied} denied, filter: ${this.#isFiltered}`,
    );
    await this.#prepare();
    const faults = [this.#crashHub, this.#crashEdge, this.#cutLink, this.#healLink, this.#shiftClock, this.#deleteLast];
    // A warning or a stop after an earlier change would excuse what the last one skips.
    const changesOnce = !this.#isUntouched && random.seed % 2 === 0;
    if (!this.#isUntouched) faults.push(this.#backUp, this.#backUp);
    if (!this.#isUntouched && !changesOnce) faults.push(this.#revert, this.#revert, this.#recreate);
    // An untouched queue may stop or repeat once neither side has a message to compare.
    if (this.#retention === "limits" || !this.#isUntouched) faults.push(this.#purgeCopies);
    for (let step = 0; step < STEPS; step++) {
      const fault = random.pick(faults);
      this.note(`FAULT ${fault.name}`);
      await fault.call(this);
      for (let left = random.below(4); left > 0; left--) await this.#publish();
      await this.sleep(random.pick([0, 5, 50, 1_500, 4_000, 20_000]));
      await this.#checkAcks();
    }
    if (changesOnce) await this.#revertUnseen();
    await this.#healLink();
    await this.#publish();
    await this.#checkOutcome();
  }

  async #prepare(): Promise<void> {
    for (const node of this.nodes) {
      const trace = node.onLine;
      node.onLine = node.log.onLine = (line) => {
        this.#hasWarned ||= line.includes("cannot be verified");
        trace?.(line);
      };
    }
    const latency = this.random.pick([0.1, 20, 150]);
    this.net.delay = (...ends) => ends.includes("shop") && !ends.includes("client") ? latency : 0.1;
    const config = edgeConfig().replace('" }]', `", deny_imports: ["$JS.shop.API.${this.#denied}"] }]`);
    this.#edge = await this.startOther("shop", `${config}\nstreaming { id: shop }`);
    await this.#recreate();
    const copy = withOrigin(this.#copy, this.#isFiltered ? { filter_subject: "orders.new" } : {});
    await ask(this.leader!, "$JS.API.STREAM.CREATE.ALL", copy);
    await this.sleep(5_000);
    await this.#backUp();
  }

  async #publish(): Promise<number> {
    if (this.#isFiltered && this.random.chance(0.3)) await ask(this.#edge, "orders.other", "");
    // An interest stream without a consumer drops the message.
    const isKept = this.#retention !== "interest" ||
      (await ask(this.#edge, "$JS.API.CONSUMER.NAMES.OUTBOX", "")).consumers.some((name: string) =>
        name.startsWith("JS_")
      );
    const payload = `${++this.#published}`;
    const { seq } = await ask(this.#edge, "orders.new", `${payload} `);
    if (isKept) this.#owed.set(seq, payload);
    this.note(`published ${payload} as sequence ${seq}`);
    return seq;
  }

  #crashHub(): Promise<void> {
    return this.leader!.restart();
  }

  #crashEdge(): Promise<void> {
    this.#edge.kill(true);
    return replaceDisk(this.#edge, this.#edge.files);
  }

  /** With one direction cut, messages are copied and their acks are lost. */
  async #cutLink(): Promise<void> {
    const isTotal = this.random.chance(0.4);
    for (const { name } of this.nodes) {
      this.cut.add(`${name}>shop`);
      if (isTotal) this.cut.add(`shop>${name}`);
    }
  }

  async #healLink(): Promise<void> {
    if (this.random.chance(0.6)) this.net.break((from) => from === "shop");
    this.cut.clear();
  }

  async #shiftClock(): Promise<void> {
    const error = this.random.pick(CLOCK_ERRORS);
    this.note(`the origin's clock is off by ${error} ms`);
    this.#edge.setClockError(nanosFromMillis(error));
  }

  /** This removes the message that a copy would compare. */
  async #deleteLast(): Promise<void> {
    const seq = Math.max(1, ...this.#owed.keys());
    if ((await ask(this.#edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq })).success) this.#owed.delete(seq);
  }

  /** This removes the copies that the origin's messages would be compared with. */
  async #purgeCopies(): Promise<void> {
    const { state } = await ask(this.leader!, "$JS.API.STREAM.INFO.ALL", "");
    const copies = (await this.#copied()).slice(this.#purged.length).slice(0, state.messages);
    const { purged } = await ask(this.leader!, "$JS.API.STREAM.PURGE.ALL", { seq: state.last_seq + 1 });
    this.#purged.push(...copies.slice(0, purged));
  }

  async #backUp(): Promise<void> {
    this.#backups.push({ disk: this.#edge.files.afterKill(), owed: new Map(this.#owed) });
  }

  #revert(): Promise<void> {
    const { disk, owed } = this.random.pick(this.#backups);
    this.#owed = new Map(owed);
    return replaceDisk(this.#edge, disk.afterKill());
  }

  /** The origin is reverted and passes its former end during an outage, and nothing is left to compare. */
  async #revertUnseen(): Promise<void> {
    await this.#healLink();
    const end = await this.#publish();
    await this.sleep(40_000);
    this.note("FAULT revertUnseen");
    for (const { name } of this.nodes) this.cut.add(`${name}>shop`).add(`shop>${name}`);
    this.#edge.setClockError(nanosFromMillis(this.random.pick([-7_200_000, -7_200_000, 0])));
    await this.#revert();
    while (await this.#publish() < end);
    await this.#deleteLast();
    await this.#purgeCopies();
    this.#hasWarned = false;
  }

  #recreate(): Promise<void> {
    this.#owed = new Map();
    return recreateOutbox(this.#edge, { retention: this.#retention });
  }

  /** Returns the owed payloads that are not among these. */
  #missingFrom(payloads: readonly string[]): string[] {
    return [...this.#owed.values()].filter((payload) => !payloads.includes(payload));
  }

  async #copied(): Promise<string[]> {
    return [...this.#purged, ...(await payloadsOf(this.leader!, "ALL")).match(/\d+/g) ?? []];
  }

  async #checkAcks(): Promise<void> {
    if (this.#retention === "limits") return;
    // The origin is read first, because messages move from there to the copy.
    const held = (await payloadsOf(this.#edge, "OUTBOX")).split(" ");
    const lost = this.#missingFrom([...held, ...await this.#copied()]);
    if (lost.length > 0) throw new Violation("removed only on evidence", `neither side has ${lost}`);
  }

  async #checkOutcome(): Promise<void> {
    const end = this.clock.now() + RECOVERY;
    do await this.sleep(30_000); while (this.clock.now() < end && this.#missingFrom(await this.#copied()).length > 0);
    await this.#checkAcks();
    const copied = await this.#copied();
    const missing = this.#missingFrom(copied);
    const { mirror, sources } = await ask(this.leader!, "$JS.API.STREAM.INFO.ALL", "");
    const error = (mirror ?? sources[0]).error?.description;
    const outcome = `copied ${copied}; missing ${missing}; error: ${error}; warned: ${this.#hasWarned}`;
    this.note(outcome);
    const isExact = missing.length === 0 && copied.every((payload, i) => Number(payload) > Number(copied[i - 1] ?? 0));
    if (this.#isUntouched && (!isExact || error !== undefined)) throw new Violation("copies are complete", outcome);
    const hasEvidence = this.#denied === "nothing" && this.#purged.length === 0;
    if (this.#isUntouched && hasEvidence && this.#hasWarned) throw new Violation("no false warning", outcome);
    if (missing.length > 0 && error === undefined && !this.#hasWarned) {
      throw new Violation("no message is skipped", outcome);
    }
  }
}

export const originSimulation: Simulation = {
  name: "origins",
  run: (seed, { trace }) => new OriginSimulation({ seed, nodes: seed % 10 === 0 ? 3 : 1, config: HUB }, trace).result(),
};
