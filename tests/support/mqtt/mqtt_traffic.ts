/** Clients that number their messages, and record every packet that MQTT 5 forbids on an unbroken connection. */
import type { MqttWire, Qos } from "./mqtt_wire.ts";

/** Publishes retained messages, each on its own topic, without waiting for acks. */
export class MqttWriter {
  readonly numbers: number[] = [];
  readonly violations: string[] = [];
  /** The packet that each identifier awaits. */
  readonly #awaited = new Map<number, string>();

  constructor(readonly wire: MqttWire, readonly prefix: string, readonly qos: Qos) {
    wire.onPacket = (packet) => {
      const { cmd, messageId = 0 } = packet;
      if (this.#awaited.get(messageId) !== cmd || ("reasonCode" in packet && packet.reasonCode! >= 0x80)) {
        this.violations.push(JSON.stringify(packet));
      } else if (cmd === "pubrec") {
        this.#awaited.set(messageId, "pubcomp");
        wire.send({ cmd: "pubrel", messageId });
      } else this.#awaited.delete(messageId);
    };
  }

  get unfinished(): number {
    return this.#awaited.size;
  }

  publish(): void {
    const { wire, prefix, qos, numbers } = this;
    const [number, messageId] = [numbers.push(numbers.length + 1), wire.newId()];
    if (qos > 0) this.#awaited.set(messageId, qos === 1 ? "puback" : "pubrec");
    wire.send({ cmd: "publish", topic: `${prefix}/${number}`, payload: "x", qos, retain: true, messageId });
  }
}

export class MqttReader {
  readonly violations: string[] = [];
  readonly #topics: string[] = [];
  readonly #unreleased = new Set<number>();

  private constructor(readonly wire: MqttWire, readonly qos: Qos) {
    wire.onPacket = (packet) => {
      const { cmd, messageId = 0 } = packet;
      if (packet.cmd === "publish" && !packet.dup && !this.#unreleased.has(messageId)) {
        this.#topics.push(packet.topic);
        if (packet.qos === 2) this.#unreleased.add(messageId);
        if (packet.qos > 0) wire.send({ cmd: packet.qos === 1 ? "puback" : "pubrec", messageId });
      } else if (cmd === "pubrel" && this.#unreleased.delete(messageId)) wire.send({ cmd: "pubcomp", messageId });
      else this.violations.push(`${cmd} ${messageId}`);
    };
    for (const packet of wire.inbox.splice(0)) wire.onPacket(packet);
  }

  static async subscribe(wire: MqttWire, filter: string, qos: Qos): Promise<MqttReader> {
    await wire.subscribe(filter, qos);
    return new MqttReader(wire, qos);
  }

  /** Returns the numbers of the writer's messages, in ascending order. Its topics need not keep an order. */
  numbersOf({ prefix }: MqttWriter): number[] {
    return this.#topics.filter((topic) => topic.startsWith(`${prefix}/`))
      .map((topic) => Number(topic.slice(prefix.length + 1))).sort((a, b) => a - b);
  }
}
