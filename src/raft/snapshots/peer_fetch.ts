/** Fetches messages that this node holds but cannot read from the first node that can. */
import type { FetchResult } from "../../ports/journal.ts";
import type { MessageVisitor } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { BulkClient } from "./bulk_client.ts";

const PIECE_BYTES = 256 * 1024;

export interface WantedMessages {
  readonly channel: string;
  readonly incarnation: number;
  readonly from: Sequence;
  readonly to: Sequence;
}

/** One node's reply. A `silent` node may still have the messages. */
type PeerReply =
  | {
    readonly kind: "messages";
    readonly messages: readonly { readonly sequence: Sequence; readonly bytes: Uint8Array }[];
  }
  | { readonly kind: "none"; readonly next: Sequence }
  | { readonly kind: "silent" };

/** Delivers the consecutive messages from the first one wanted that one chunk holds. */
export async function fetchFromPeers(
  client: Pick<BulkClient, "ask" | "others">,
  wanted: WantedMessages,
  visit: MessageVisitor,
): Promise<FetchResult> {
  const responses = client.others.map((id) => askOne(client, id, wanted));
  const found = await firstWith(responses);
  if (found !== undefined) {
    let next = wanted.from;
    for (const { sequence, bytes } of found) {
      if (sequence !== next) break;
      next++;
      if (!visit(sequence, bytes, 0, bytes.length)) break;
    }
    return { kind: "found", next };
  }
  const all = await Promise.all(responses);
  if (all.some(({ kind }) => kind === "silent")) return { kind: "unknown" };
  const nexts = all.flatMap((response) => response.kind === "none" ? [response.next] : []);
  return { kind: "lost", next: Math.min(wanted.to + 1, ...nexts) };
}

/** Returns the first reply that has messages, or `undefined` if none has. */
function firstWith(
  responses: readonly Promise<PeerReply>[],
): Promise<Extract<PeerReply, { kind: "messages" }>["messages"] | undefined> {
  return new Promise((resolve) => {
    let open = responses.length;
    if (open === 0) resolve(undefined);
    for (const each of responses) {
      void each.then((response) => {
        if (response.kind === "messages") resolve(response.messages);
        else if (--open === 0) resolve(undefined);
      });
    }
  });
}

async function askOne(
  client: Pick<BulkClient, "ask">,
  id: string,
  { channel, incarnation, from, to }: WantedMessages,
): Promise<PeerReply> {
  const [holding, piece] = await Promise.all([
    client.ask(id, { what: "holding", channel, incarnation }),
    client.ask(id, { what: "messages", channel, incarnation, from, to, max: PIECE_BYTES }),
  ]);
  if (holding === undefined) return { kind: "silent" };
  if (typeof holding !== "object") return { kind: "none", next: to + 1 };
  const first = holding.number();
  // A lagging node will still receive them from the log.
  if (holding.number() < from) return { kind: "silent" };
  if (piece === undefined) return { kind: "silent" };
  if (typeof piece !== "object") return { kind: "none", next: Math.max(first, from + 1) };
  let next = piece.number();
  const messages = [];
  while (!piece.done) messages.push({ sequence: piece.number(), bytes: piece.block() });
  if (messages[0]?.sequence === from) return { kind: "messages", messages };
  next = messages[0]?.sequence ?? next;
  // The node cannot read them at the moment.
  if (next <= from) return { kind: "silent" };
  return { kind: "none", next };
}
