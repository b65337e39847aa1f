/**
 * Frees the packet identifiers that the remote may hold for an earlier life of this host.
 *
 * With QoS 2 the remote keeps an identifier from PUBLISH until PUBREL, and takes another PUBLISH with it for a repetition. For
 * example, a host dies after sending message 7. Its replacement sends a new message 7, which the remote acknowledges and drops.
 * A clean start would free the identifiers too, but would also delete the commands that wait there. So a bridge whose session
 * is new or restored, while the remote has one, sends a PUBREL for every identifier before its first PUBLISH.
 */
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import { encodeAck, PACKET_ID_MAX, PacketType, Reason } from "../../../protocol/mqtt/mod.ts";
import { restoresOf } from "../../../protocol/mqtt_names.ts";
import type { Millis } from "../../../protocol/units.ts";
import { STREAM_NAME } from "../records.ts";
import type { BridgeContext, Terms } from "./context.ts";
import type { Wire } from "./wire.ts";

/** All identifiers take 16 round trips, and 262 kB in each direction. */
const WINDOW = 4_096;
const PATIENCE: Millis = 60_000;

function restoresIn({ parts }: BridgeContext): number {
  return restoresOf(parts.machine.state.streams.get(STREAM_NAME)?.stream.config ?? {});
}

/** Whether the session knows of every identifier that the remote holds. */
export function isInStep(context: BridgeContext): boolean {
  return context.session.record.bridge?.inStepAt === restoresIn(context);
}

export class StaleIds {
  readonly #context: BridgeContext;
  readonly #terms: Terms;
  readonly #wire: Wire;
  /** It outlasts the connection: the identifiers up to `freed` are free. */
  readonly #progress: { freed: number };
  readonly #done: () => void;
  readonly #awaited = new Set<number>();
  #heardAt: Millis;
  #isSaving = false;

  /** Calls `done` once the record is committed, so that no later connection frees an identifier in use. */
  constructor(
    context: BridgeContext,
    line: { terms: Terms; wire: Wire; progress: { freed: number } },
    done: () => void,
  ) {
    this.#context = context;
    this.#terms = line.terms;
    this.#wire = line.wire;
    this.#progress = line.progress;
    this.#done = done;
    this.#heardAt = context.parts.clock.now();
    if (!line.terms.isPresent) this.#progress.freed = PACKET_ID_MAX;
    this.#continue();
  }

  get isAwaiting(): boolean {
    return this.#awaited.size > 0;
  }

  get problem(): BridgeProblem | undefined {
    if (!this.isAwaiting || this.#context.parts.clock.now() - this.#heardAt < PATIENCE) return undefined;
    return {
      cause: "The remote does not answer the release of the packet identifiers in its earlier session.",
      remedy: 'Delete that session at the remote, or set "qos" of the bridge to 1.',
    };
  }

  completed(id: number): void {
    if (!this.#awaited.delete(id)) return;
    this.#heardAt = this.#context.parts.clock.now();
    if (this.isAwaiting) return;
    this.#progress.freed = Math.min(this.#progress.freed + WINDOW, PACKET_ID_MAX);
    this.#continue();
  }

  /** Called about once a second, because the record cannot be written on a full disk. */
  maintain(): void {
    if (!this.isAwaiting) this.#continue();
  }

  #continue(): void {
    const { freed } = this.#progress;
    for (let id = freed + 1; id <= Math.min(freed + WINDOW, PACKET_ID_MAX); id++) {
      this.#awaited.add(id);
      this.#wire.send(encodeAck(this.#terms.version, PacketType.pubrel, id, Reason.success));
    }
    if (this.isAwaiting) return;
    const { parts, sessions, session } = this.#context;
    parts.schedule(() => {
      const { clientId, bridge } = session.record;
      if (this.#isSaving || this.#wire.isClosed || bridge === undefined || !parts.log.isWritable) return;
      this.#isSaving = true;
      sessions.saveBridge(clientId, { ...bridge, inStepAt: restoresIn(this.#context) });
      parts.log.after(this.#done);
    });
  }
}
