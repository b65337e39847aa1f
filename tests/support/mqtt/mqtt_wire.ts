/** An MQTT connection, packet by packet. Its codec shares no code with the server's. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import mqttPacket, { type IConnackPacket, type IPublishPacket, type Packet } from "mqtt-packet";
import type { Connection } from "../../../src/ports/network.ts";

export type { Packet };
export type Qos = 0 | 1 | 2;
type Of<Command> = Extract<Packet, { cmd: Command }>;

export class MqttWire {
  /** The packets that nobody has taken yet. */
  readonly inbox: Packet[] = [];
  /** Receives the packets instead of the inbox. */
  onPacket: ((packet: Packet) => void) | undefined;
  readonly ended: Promise<void>;
  isEnded = false;
  connack!: IConnackPacket;
  #lastId = 0;
  #wake = () => {};

  constructor(readonly connection: Connection, readonly version: 3 | 4 | 5 = 5) {
    this.ended = this.#read();
  }

  send(packet: object): void {
    this.sendBytes(mqttPacket.generate(packet as Packet, { protocolVersion: this.version }));
  }

  sendBytes(bytes: Uint8Array): void {
    // The reader notices a closed connection.
    this.connection.write(new Uint8Array(bytes)).catch(() => {});
  }

  sendConnect(clientId: string, more: object = {}): void {
    const protocolId = this.version === 3 ? "MQIsdp" : "MQTT";
    this.send({ cmd: "connect", protocolId, protocolVersion: this.version, clientId, clean: true, ...more });
  }

  /** Takes the first packet of a type. Rejects if the connection ends without one. */
  async next<Command extends Packet["cmd"]>(command: Command): Promise<Of<Command>> {
    for (;;) {
      const place = this.inbox.findIndex(({ cmd }) => cmd === command);
      if (place >= 0) return this.inbox.splice(place, 1)[0] as Of<Command>;
      if (this.isEnded) assert.fail(`the connection has ended before ${command}, after ${JSON.stringify(this.inbox)}`);
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  /** Returns the reason codes. */
  async subscribe(topic: string, qos: Qos = 1, options: object = {}, properties?: object): Promise<number[]> {
    this.send({ cmd: "subscribe", messageId: this.newId(), subscriptions: [{ topic, qos, ...options }], properties });
    return (await this.next("suback")).granted as number[];
  }

  /** Completes the exchange, and returns the reason code. */
  async publish(topic: string, payload: string | Uint8Array, qos: Qos = 1, more: object = {}): Promise<number> {
    const messageId = this.newId();
    this.send({ cmd: "publish", topic, payload: Buffer.from(payload), qos, messageId, ...more });
    if (qos === 0) return 0;
    const { reasonCode = 0 } = await this.next(qos === 1 ? "puback" : "pubrec");
    if (qos === 1 || reasonCode >= 0x80) return reasonCode;
    this.send({ cmd: "pubrel", messageId });
    return (await this.next("pubcomp")).reasonCode ?? 0;
  }

  /** Takes the next message, and completes its exchange. */
  async receive(): Promise<IPublishPacket> {
    const packet = await this.next("publish");
    const { qos, messageId } = packet;
    if (qos > 0) this.send({ cmd: qos === 1 ? "puback" : "pubrec", messageId });
    if (qos === 2) this.send({ cmd: "pubcomp", messageId: (await this.next("pubrel")).messageId });
    return packet;
  }

  /** Receives what the broker has sent so far, and returns `topic payload` of each message. */
  async drain(): Promise<string[]> {
    const texts: string[] = [];
    // A queued message may be read from the disk only after the first reply.
    for (let quietRounds = 0; quietRounds < 2;) {
      this.send({ cmd: "unsubscribe", messageId: this.newId(), unsubscriptions: ["nothing"] });
      await this.next("unsuback");
      const count = this.inbox.filter(({ cmd }) => cmd === "publish").length;
      quietRounds = count === 0 ? quietRounds + 1 : 0;
      for (let i = 0; i < count; i++) texts.push(textOf(await this.receive()));
    }
    return texts;
  }

  /** Resolves when the server has closed the connection. */
  disconnect(more: object = {}): Promise<void> {
    this.send({ cmd: "disconnect", ...more });
    return this.ended;
  }

  /** Closes the connection without DISCONNECT. */
  drop(): void {
    void this.connection.close();
  }

  /** Waits for the end, and returns the reason code of the server's DISCONNECT. */
  async closeReason(): Promise<number | undefined> {
    await this.ended;
    return this.inbox.find((packet) => packet.cmd === "disconnect")?.reasonCode;
  }

  newId(): number {
    return this.#lastId = this.#lastId % 65_535 + 1;
  }

  async #read(): Promise<void> {
    const parser = mqttPacket.parser({ protocolVersion: this.version });
    parser.on("packet", (packet) => this.onPacket === undefined ? this.inbox.push(packet) : this.onPacket(packet));
    const buffer = new Uint8Array(65_536);
    for (let count; (count = await this.connection.read(buffer).catch(() => 0)) > 0;) {
      parser.parse(Buffer.from(buffer.subarray(0, count)));
      this.#wake();
    }
    this.isEnded = true;
    this.drop();
    this.#wake();
  }
}

export function textOf({ topic, payload }: IPublishPacket): string {
  return `${topic} ${payload}`;
}

/** The CONNECT fields of a session that outlives its connection, in any version. */
export const PERSISTENT = { clean: false, properties: { sessionExpiryInterval: 0xffff_ffff } };
