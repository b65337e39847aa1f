/** The temporary stream or channel that `bench` measures, behind one interface for JetStream and STAN. */
import type { ChannelView } from "../../protocol/administration.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { SECOND } from "../../protocol/jetstream/mod.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { NO_REPLY } from "./admin_client.ts";
import type { Invocation } from "./operator_command.ts";
import { PermittedRequests } from "./permission_errors.ts";
import { StreamingPublisher } from "./streaming_publisher.ts";
import { StreamingReader } from "./streaming_reader.ts";

const REQUEST_TIMEOUT: Millis = 30_000;
/** If this process is killed, the stream's messages expire after this many seconds. */
const MAX_AGE = 3_600;
const NOTHING = new Uint8Array(0);
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Every method rejects with CommandFailed. */
export interface BenchTarget {
  readonly protocol: "JetStream" | "STAN";
  /** For the operator, e.g. `stream bench_x`. */
  readonly place: string;
  /** Resolves when the server has acknowledged the message. */
  publish(payload: Uint8Array): Promise<void>;
  /** Delivers and acknowledges every message from the first on. A payload is valid only during the call. */
  consume(inFlight: number, onMessage: (payload: Uint8Array) => void): Promise<void>;
  remove(): Promise<void>;
}

/** Creates a stream. Returns `undefined` if the server has no JetStream. */
export async function jetStreamTarget({ admin }: Invocation, id: string): Promise<BenchTarget | undefined> {
  const { bus } = admin;
  const requests = new PermittedRequests(bus, admin.denials);
  const [name, subject] = [`bench_${id}`, `_BENCH.${id}`];
  const request = async (to: string, payload: Uint8Array) => {
    const reply = await requests.send(to, payload, REQUEST_TIMEOUT);
    if (reply.kind !== "reply") throw new CommandFailed(`no reply from JetStream (${reply.kind})`, false, NO_REPLY);
    const { error } = JSON.parse(decoder.decode(reply.payload)) as { error?: { description: string } };
    if (error !== undefined) throw new CommandFailed(error.description);
  };
  const api = (operation: string, body: object) =>
    request(`$JS.API.${operation}`, encoder.encode(JSON.stringify(body)));
  if ((await requests.send("$JS.API.INFO", NOTHING, REQUEST_TIMEOUT)).kind === "no responders") return undefined;
  await api(`STREAM.CREATE.${name}`, { name, subjects: [subject], storage: "file", max_age: MAX_AGE * SECOND });
  return {
    protocol: "JetStream",
    place: `stream ${name}`,
    async publish(payload) {
      if (payload.length > bus.maxPayload) throw new CommandFailed(`--size exceeds max_payload, ${bus.maxPayload}`);
      await request(subject, payload);
    },
    async consume(inFlight, onMessage) {
      const config = { durable_name: "bench", ack_policy: "explicit", max_ack_pending: inFlight };
      await api(`CONSUMER.CREATE.${name}.bench`, { stream_name: name, config });
      const inbox = `_INBOX.${id}`;
      const [next, replyTo] = [`$JS.API.CONSUMER.MSG.NEXT.${name}.bench`, inbox].map((text) => encoder.encode(text));
      const pull = () => bus.publishRequest(next!, replyTo!, encoder.encode(JSON.stringify({ batch: inFlight })));
      let received = 0;
      bus.subscribe(inbox, ({ buffer, replyStart, replyEnd, payloadStart, payloadEnd }) => {
        // A status has no reply subject.
        if (replyEnd === replyStart) return;
        bus.publish(buffer.slice(replyStart, replyEnd), NOTHING);
        if (++received % inFlight === 0) pull();
        onMessage(buffer.subarray(payloadStart, payloadEnd));
      });
      // Two pulls are open, so that the server never waits for the next one.
      pull();
      pull();
    },
    remove: () => request(`$JS.API.STREAM.DELETE.${name}`, NOTHING),
  };
}

/** The first publish creates the channel, and only an admin command can remove it, so those are tried first. */
export async function stanTarget({ admin, io, options }: Invocation, id: string): Promise<BenchTarget> {
  const channel = `_BENCH.${id}`;
  const find = async () => {
    const { responses } = await admin.askPresent<{ channels: ChannelView[] }>("channel.ls", {});
    return responses.flatMap(({ channels }) => channels).find(({ name }) => name === channel);
  };
  await find();
  const system = io.systemWith(io.files);
  const publisher = await StreamingPublisher.connect(options, system, `bench-pub-${id}`);
  let reader: StreamingReader | undefined;
  return {
    protocol: "STAN",
    place: `channel ${channel}`,
    publish: (payload) => publisher.publish(channel, payload),
    async consume(inFlight, onMessage) {
      const source = reader = await StreamingReader.connect(options, system, `bench-sub-${id}`);
      const start = { startPosition: StartPosition.first };
      await source.subscribe({ channel, durableName: "", queueGroup: "", most: inFlight, ...start });
      const read = async () => {
        for (let message; (message = await source.next(Infinity)) !== undefined;) {
          source.acknowledge(message);
          onMessage(message.data);
        }
      };
      // A lost connection shows as a stalled phase.
      read().catch(() => {});
    },
    async remove() {
      reader?.stop();
      await Promise.all([reader?.close(), publisher.close()]);
      const found = await find();
      if (found === undefined) return;
      await admin.ask("channel.rm", { channel, incarnation: found.incarnation, last_seq: found.last_seq, force: true });
    },
  };
}
