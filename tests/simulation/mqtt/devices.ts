/** Clients that keep their side of a session as the specification demands, and reconnect to any node. */
import type { IPublishPacket } from "mqtt-packet";
import { MqttWire, type Packet, PERSISTENT, type Qos } from "../../support/mqtt/mqtt_wire.ts";
import { Violation } from "../simulation.ts";
import type { SiteSimulation } from "./site_simulation.ts";

const KEEP_ALIVE_SECONDS = 4;

/** Opens a connection to a random node, and keeps it alive. Returns `undefined` unless it is accepted. */
export async function connectSomewhere(sim: SiteSimulation, id: string, fields: object, version: 4 | 5 = 5) {
  const node = sim.random.pick(sim.nodes);
  const connection = await node.dial(1883, id).catch(() => undefined);
  if (connection === undefined) return undefined;
  const wire = new MqttWire(connection, version);
  wire.sendConnect(id, { keepalive: KEEP_ALIVE_SECONDS, ...fields });
  wire.connack = (await wire.next("connack").catch(() => undefined))!;
  if ((wire.connack?.reasonCode ?? wire.connack?.returnCode) !== 0) return void wire.drop();
  sim.note(`${id} is connected to ${node.name}`);
  sim.spawn(async () => {
    for (; !wire.isEnded; await sim.sleep(KEEP_ALIVE_SECONDS * 500)) wire.send({ cmd: "pingreq" });
  });
  return { wire, node };
}

abstract class Device {
  wire: MqttWire | undefined;
  #hasSession = false;

  constructor(readonly sim: SiteSimulation, readonly id: string, readonly version: 4 | 5) {}

  protected abstract resumed(wire: MqttWire): void;
  protected abstract received(wire: MqttWire, packet: Packet): void;

  async run(): Promise<void> {
    const { sim, id } = this;
    const properties = { ...PERSISTENT.properties, receiveMaximum: sim.random.pick([1, 3, 100]) };
    for (;; await sim.sleep(sim.random.pick([1, 200, 2_000]))) {
      const wire = (await connectSomewhere(sim, id, { ...PERSISTENT, properties }, this.version))?.wire;
      if (wire === undefined) continue;
      if (this.#hasSession && !wire.connack.sessionPresent) {
        throw new Violation("a reply is true", `${id} has no session`);
      }
      this.#hasSession = true;
      this.resumed(this.wire = wire);
      wire.onPacket = (packet) => sim.guard(() => wire === this.wire && this.received(wire, packet));
      for (const packet of wire.inbox.splice(0)) wire.onPacket(packet);
      await wire.ended;
      this.wire = undefined;
      sim.note(`${id} is disconnected`);
    }
  }
}

/** Publishes the numbers from 1 on to `p/<id>`. */
export class Publisher extends Device {
  readonly acknowledged: number[] = [];
  readonly refused = new Set<number>();
  /** The numbers in flight, which are also their packet identifiers modulo a few, so that those are reused. */
  readonly inFlight = new Map<number, { readonly number: number; isReceived: boolean }>();
  #last = 0;

  constructor(
    sim: SiteSimulation,
    id: string,
    version: 4 | 5,
    readonly qos: Qos,
    readonly retain: boolean,
    readonly largest = 300_000,
  ) {
    super(sim, id, version);
  }

  publishNext(): void {
    const id = this.#last % 7 + 1;
    if (this.wire === undefined || this.inFlight.has(id)) return;
    this.inFlight.set(id, { number: ++this.#last, isReceived: false });
    this.#send(this.wire, id, false);
  }

  protected resumed(wire: MqttWire): void {
    for (const id of this.inFlight.keys()) this.#send(wire, id, true);
  }

  protected received(wire: MqttWire, packet: Packet): void {
    if (packet.cmd !== "puback" && packet.cmd !== "pubrec" && packet.cmd !== "pubcomp") return;
    const id = packet.messageId!;
    const sent = this.inFlight.get(id);
    if (sent?.isReceived !== (packet.cmd === "pubcomp")) {
      throw new Violation("a reply is true", `${this.id} got an unexpected ${packet.cmd} ${id}`);
    }
    const isRefused = packet.cmd !== "pubcomp" && (packet.reasonCode ?? 0) >= 0x80;
    this.sim.note(`${this.id} ${sent.number}: ${packet.cmd} ${packet.reasonCode ?? ""}`);
    if (isRefused) this.refused.add(sent.number);
    else if (!sent.isReceived) this.acknowledged.push(sent.number);
    if (isRefused || packet.cmd !== "pubrec") return void this.inFlight.delete(id);
    sent.isReceived = true;
    this.#send(wire, id, false);
  }

  #send(wire: MqttWire, messageId: number, dup: boolean): void {
    const { number, isReceived } = this.inFlight.get(messageId)!;
    const { qos, retain } = this;
    const payload = String(number).padEnd(number % 41 === 0 ? this.largest : 0);
    const topic = `p/${this.id}`;
    wire.send(
      isReceived ? { cmd: "pubrel", messageId } : { cmd: "publish", messageId, topic, payload, qos, retain, dup },
    );
  }
}

export class Subscriber extends Device {
  /** The payloads that the application has got, by topic. */
  readonly got = new Map<string, string[]>();
  isSubscribed = false;
  readonly #unreleased = new Set<number>();

  constructor(sim: SiteSimulation, id: string, version: 4 | 5, readonly filters: readonly string[], readonly qos: Qos) {
    super(sim, id, version);
  }

  get distinctCount(): number {
    return this.got.values().reduce((sum, texts) => sum + new Set(texts).size, 0);
  }

  numbersOf({ id }: Pick<Publisher, "id">): number[] {
    return (this.got.get(`p/${id}`) ?? []).map(Number);
  }

  protected resumed(wire: MqttWire): void {
    const subscriptions = this.filters.map((topic) => ({ topic, qos: this.qos }));
    if (!this.isSubscribed) wire.send({ cmd: "subscribe", messageId: 1, subscriptions });
  }

  protected received(wire: MqttWire, packet: Packet): void {
    if (packet.cmd === "suback") this.isSubscribed = true;
    if (packet.cmd === "publish") this.#take(wire, packet);
    if (packet.cmd !== "pubrel") return;
    this.#unreleased.delete(packet.messageId!);
    wire.send({ cmd: "pubcomp", messageId: packet.messageId });
  }

  #take(wire: MqttWire, { topic, payload, qos, messageId }: IPublishPacket): void {
    const text = String(payload).trim();
    this.sim.note(`${this.id} gets ${topic} ${text} as ${messageId}`);
    if (qos < 2 || !this.#unreleased.has(messageId!)) this.got.set(topic, [...this.got.get(topic) ?? [], text]);
    if (qos === 2) this.#unreleased.add(messageId!);
    if (qos > 0) wire.send({ cmd: qos === 1 ? "puback" : "pubrec", messageId });
  }
}
