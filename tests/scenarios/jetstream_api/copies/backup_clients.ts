/** The client's side of a backup and of a restore, in virtual time. */
import assert from "node:assert/strict";
import { compressed } from "../../../../src/interop/nats_backup/mod.ts";
import { writeVarint64 } from "../../../../src/protocol/bytes/varint.ts";
import type { Json, VirtualJetStream } from "../virtual_jetstream.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
let clients = 0;

/** A backup in progress. It acknowledges chunks only when asked to. */
export class Download {
  readonly chunks: Uint8Array[] = [];
  status: string | undefined;
  readonly #bus;
  readonly #servers;
  readonly #unacknowledged: Uint8Array[] = [];

  constructor(servers: VirtualJetStream, readonly inbox = `download.${++clients}`) {
    this.#servers = servers;
    this.#bus = servers.net.connect(inbox);
    this.#bus.subscribe(inbox, ({ buffer, replyStart, replyEnd, headersStart, payloadStart, payloadEnd }) => {
      if (payloadEnd === payloadStart) {
        this.status ??= decoder.decode(buffer.subarray(headersStart, payloadStart)).slice(9).trim();
      } else {
        this.chunks.push(buffer.slice(payloadStart, payloadEnd));
        this.#unacknowledged.push(buffer.slice(replyStart, replyEnd));
      }
    });
  }

  async begin(stream: string, options: object = {}): Promise<this> {
    const reply = await this.#servers.client.api(`STREAM.SNAPSHOT.${stream}`, {
      deliver_subject: this.inbox,
      ...options,
    });
    assert.equal(reply.error, undefined);
    await this.#servers.clock.until(() => this.chunks.length > 0, 10_000, "a chunk");
    return this;
  }

  async finish(): Promise<this> {
    while (this.status === undefined) {
      for (const reply of this.#unacknowledged.splice(0)) this.#bus.publish(reply, new Uint8Array(0));
      await this.#servers.clock.advance(2);
    }
    return this;
  }
}

/** Sends the chunks, and returns the first reply that is not empty. */
export async function upload(
  { client, net, clock }: VirtualJetStream,
  config: Json,
  chunks: readonly Uint8Array[],
): Promise<Json> {
  const { deliver_subject: subject, ...begun } = await client.api(`STREAM.RESTORE.${config.name}`, { config });
  if (subject === undefined) return begun;
  const bus = net.connect(`upload.${++clients}`);
  for (const chunk of chunks) {
    let reply: Awaited<ReturnType<typeof bus.request>> | undefined;
    void bus.request(subject, chunk, 5_000).then((each) => reply = each);
    await clock.until(() => reply !== undefined, 10_000, "the reply to a chunk");
    assert.equal(reply?.kind, "reply");
    if (reply.payload.length > 0) return JSON.parse(decoder.decode(reply.payload));
  }
}

/** The chunk that ends a restore. */
export const END = new Uint8Array(0);

/** An entry in the format of 2.15. */
export function entry(name: string, sequence: number, payload: string | Uint8Array = "", time = 1n): Uint8Array[] {
  const [subject, data] = [encoder.encode(name), typeof payload === "string" ? encoder.encode(payload) : payload];
  const head = new Uint8Array(50);
  const numbers = [subject.length, (time << 1n) ^ (time >> 63n), sequence, 0, data.length];
  return [head.subarray(0, numbers.reduce<number>((at, n) => writeVarint64(head, at, BigInt(n)), 0)), subject, data];
}

export function entryArchive(messages: readonly Uint8Array[][], consumer?: object): Uint8Array[] {
  const pieces = [
    encoder.encode("NATSARC1"),
    ...entry("state.json", 0, JSON.stringify({ consumer_count: consumer === undefined ? 0 : 1 })),
    ...consumer === undefined ? [] : entry("consumers/c", 0, JSON.stringify(consumer)),
    ...messages.flat(),
    ...entry("", 0),
  ];
  return [...compressed(pieces, true), END];
}
