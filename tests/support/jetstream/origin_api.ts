/** A bus on which a test gives the replies of an origin's API, one operation at a time. */
import type { BusReply, Inbound, MessageBus } from "../../../src/ports/message_bus.ts";
import { Nuid } from "../../../src/protocol/nuid.ts";
import { SeededRandom } from "../seeded_random.ts";
import { VirtualClock } from "../virtual/virtual_clock.ts";

export interface ApiBody {
  readonly seq?: number;
  readonly next_by_subj?: string;
  readonly config?: Readonly<Record<string, unknown>>;
}

/** `undefined` is no reply at all. */
export type ApiReply = object | "no responders" | undefined;

const encoder = new TextEncoder();

export const apiError = (err_code: number, code = 400): object => ({ error: { code, err_code, description: "no" } });

/** An operation is a subject without the API's prefix and the stream `O`. Unless it has a handler, it has no responders. */
export function originApi(handlers: Record<string, (body: ApiBody) => ApiReply | Promise<ApiReply>> = {}) {
  const clock = new VirtualClock();
  const requests: { operation: string; body: ApiBody; at: number }[] = [];
  const inboxes = new Map<string, (message: Inbound) => void>();
  const links = new Set<(isSole: boolean) => void>();
  let further: { receive(payload: Uint8Array): void } | undefined;
  const request = async (subject: string, payload: Uint8Array, timeout: number, others?: typeof further) => {
    const operation = subject.replace(/^.*API\.(.*?)\.O\b/, "$1");
    const body = JSON.parse(new TextDecoder().decode(payload) || "{}");
    requests.push({ operation, body, at: clock.now() });
    further = others ?? further;
    const handler = handlers[operation] ?? handlers[operation.split(".", 2).join(".") + ".*"];
    const reply = handler === undefined ? "no responders" : await handler(body);
    if (typeof reply === "object") return { kind: "reply", payload: encoder.encode(JSON.stringify(reply)) };
    if (reply !== undefined) return { kind: reply };
    return new Promise<BusReply>((resolve) => clock.wakeAt(clock.now() + timeout, () => resolve({ kind: "timeout" })));
  };
  const bus = {
    request,
    subscribe(inbox: string, receive: (message: Inbound) => void) {
      inboxes.set(inbox, receive);
      return { unsubscribe: () => inboxes.delete(inbox) };
    },
    onRemoteInterest: (
      _: string,
      listener: (isSole: boolean) => void,
    ) => (links.add(listener), () => links.delete(listener)),
  } as unknown as MessageBus;
  return {
    ...{ clock, bus, nuid: new Nuid(new SeededRandom(1)), handlers, requests, inboxes, links },
    /** Returns the operations since the last call. */
    asked: () => requests.splice(0).map(({ operation }) => operation),
    replyAgain: (reply: object) => further?.receive(encoder.encode(JSON.stringify(reply))),
    /** Sends a delivery to every inbox. */
    deliver(sequence: number, number: number, time: bigint): void {
      const buffer = encoder.encode(`$JS.ACK.O.c.1.${sequence}.${number}.${time}.0`);
      const [start, end] = [{ subjectStart: 0, subjectEnd: 0, replyStart: 0 }, buffer.length];
      const message = { buffer, ...start, replyEnd: end, headersStart: end, payloadStart: end, payloadEnd: end };
      for (const receive of [...inboxes.values()]) receive(message as Inbound);
    },
  };
}
