/**
 * Partitioning: several servers of one cluster id, each with channels of its own. They compare their lists and refuse
 * to serve the same channel twice. Servers that take orders of operators also tell the others what they have, and when
 * they are stopped: in messages without a reply subject, which the Go server and older releases leave aside.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import type { ChannelServer } from "../../protocol/administration.ts";
import { CtrlMsg, CtrlType } from "../../protocol/client_messages.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import { firstOverlap, matches, partitionSubject } from "../../protocol/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/varint.ts";
import { OtherServers } from "./other_servers.ts";

/** The others have answered when nothing has come for so long. */
const ANSWERS_TIMEOUT: Millis = 1000;
/** How long after NATS has come to more servers the lists are compared again: interest has to get around first. */
const INTEREST_DELAY: Millis = 500;
/** What the message around a list of channels may take. */
const ENVELOPE_BYTES = 256;
/** In the question of a server that tells its channels once it serves them: until then it counts for nothing. */
const TELLS_LATER = "tells later";
const encoder = new TextEncoder();

export interface PartitionDependencies {
  readonly clusterId: string;
  readonly serverId: string;
  /** Names and patterns of the channels that are this server's. */
  readonly channels: readonly string[];
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly nuid: Nuid;
  /** Whether this server answers orders of operators. */
  readonly takesAdminCommands: boolean;
  /** A server that has come within reach serves a channel of ours: this one must not go on. */
  readonly onConflict: (reason: string) => void;
}

export class Partitions {
  readonly #parts: PartitionDependencies;
  readonly #subject: string;
  readonly #others = new OtherServers();
  /** The channels, as others are sent them. */
  #lists: readonly Uint8Array[] = [];
  #subscription: BusSubscription | undefined;
  #cancelCheck: Cancel | undefined;
  #cancelLook: Cancel | undefined;
  #cancelTelling: Cancel | undefined;
  /** Whether the others have nothing against this server. */
  #admitted = false;
  #stopped = false;

  /** Throws StartFailed when there are no channels. */
  constructor(parts: PartitionDependencies) {
    if (parts.channels.length === 0) throw new StartFailed("stan: no configured channel");
    this.#parts = parts;
    this.#subject = partitionSubject(parts.clusterId);
  }

  /** Names and patterns of the channels that are this server's. */
  get channels(): readonly string[] {
    return this.#parts.channels;
  }

  /** This server, and those that have the other channels, as far as they are known. */
  get servers(): readonly ChannelServer[] {
    const { serverId: server, channels } = this.#parts;
    return [{ server, state: "serving", channels }, ...this.#others.list];
  }

  /** Answers other servers from now on. */
  listen(): void {
    this.#subscription = this.#parts.bus.subscribe(this.#subject, (message) => this.#hear(message));
  }

  /** Asks again whenever NATS has come to more servers. */
  watch(): void {
    this.#parts.bus.onTopology?.(() => this.#checkSoon());
  }

  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#cancelCheck?.();
    this.#cancelLook?.();
    this.#cancelTelling?.();
    this.#subscription?.unsubscribe();
    if (this.#admitted) this.#tell([new Uint8Array(0)]);
  }

  /** Whether this server's clients may use the channel here. */
  owns(channel: string): boolean {
    return this.#parts.channels.some((pattern) => matches(pattern, channel));
  }

  /** Asks all other servers. Rejects with StartFailed when one of them serves a channel of ours. */
  async check(): Promise<void> {
    const { channels, bus } = this.#parts;
    this.#lists = encodeLists(channels, bus.maxPayload - ENVELOPE_BYTES);
    const conflict = await this.#compare();
    if (conflict !== undefined) throw conflict;
    if (this.#stopped) return;
    this.#admitted = true;
    this.#tell(this.#lists);
  }

  async #compare(): Promise<StartFailed | undefined> {
    const { bus, clock, nuid, serverId, takesAdminCommands } = this.#parts;
    const present = new Set<string>();
    const inbox = `_INBOX.${nuid.next()}`;
    let lastHeard = clock.now();
    let conflict: StartFailed | undefined;
    let endWait = () => {};
    const replies = bus.subscribe(inbox, (message) => {
      const answer = decoded(message);
      if (answer === undefined || answer.serverId === serverId) return;
      lastHeard = clock.now();
      present.add(answer.serverId);
      if (answer.data.length > 0) {
        const channel = new TextDecoder().decode(answer.data);
        conflict ??= new StartFailed(
          `channel "${channel}" causes conflict with channels on server "${answer.serverId}"`,
        );
        endWait();
      }
    });
    const subject = encoder.encode(this.#subject);
    const reply = encoder.encode(inbox);
    const refId = takesAdminCommands ? TELLS_LATER : "";
    for (const data of this.#lists) {
      bus.publishRequest(subject, reply, CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data, refId }));
    }
    while (conflict === undefined && clock.now() < lastHeard + ANSWERS_TIMEOUT) {
      await new Promise<void>((resolve) => {
        endWait = resolve;
        clock.wakeAt(lastHeard + ANSWERS_TIMEOUT, resolve);
      });
    }
    replies.unsubscribe();
    if (conflict === undefined) this.#others.answered(present);
    return conflict;
  }

  #tell(lists: readonly Uint8Array[]): void {
    const { bus, serverId, takesAdminCommands } = this.#parts;
    if (!takesAdminCommands) return;
    for (const data of lists) {
      bus.publish(encoder.encode(this.#subject), CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data }));
    }
  }

  #checkSoon(): void {
    const { clock, onConflict } = this.#parts;
    if (this.#stopped) return;
    this.#cancelCheck?.();
    this.#cancelCheck = clock.wakeAt(clock.now() + INTEREST_DELAY, () => {
      this.check().catch((error: unknown) => {
        if (!(error instanceof StartFailed)) throw error;
        if (!this.#stopped) onConflict(`Partitioning error: ${error.message}`);
      });
    });
  }

  #hear(message: Inbound): void {
    const { serverId, channels } = this.#parts;
    const heard = decoded(message);
    const names = heard && decodeList(heard.data);
    if (heard === undefined || names === undefined || heard.serverId === serverId) return;
    if (message.replyEnd === message.replyStart) {
      if (names.length === 0) this.#others.stopped(heard.serverId);
      else this.#learn(heard.serverId, "serving", names);
    } else if (names.length > 0) {
      const conflict = firstOverlap(names, channels);
      this.#answer(message, conflict ?? "");
      if (conflict === undefined && heard.refId !== TELLS_LATER) this.#learn(heard.serverId, "silent", names);
      this.#tellSoon();
    }
  }

  #answer(message: Inbound, conflict: string): void {
    const { bus, serverId } = this.#parts;
    bus.publish(
      message.buffer.slice(message.replyStart, message.replyEnd),
      CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data: encoder.encode(conflict) }),
    );
  }

  #learn(server: string, state: "serving" | "silent", names: readonly string[]): void {
    const isNew = !this.#others.has(server);
    this.#others.found(server, state, names);
    if (isNew && this.#others.hasNameless) this.#lookSoon();
  }

  /** The one who asks may not know this server, or others may have forgotten it over one that is refused. */
  #tellSoon(): void {
    const { clock } = this.#parts;
    this.#cancelTelling?.();
    this.#cancelTelling = clock.wakeAt(clock.now() + INTEREST_DELAY, () => {
      if (this.#admitted && !this.#stopped) this.#tell(this.#lists);
    });
  }

  /** The new one may have taken the place of one whose channels are not known. */
  #lookSoon(): void {
    const { clock } = this.#parts;
    this.#cancelLook?.();
    this.#cancelLook = clock.wakeAt(clock.now() + INTEREST_DELAY, () => void this.#compare());
  }
}

function decoded(message: Inbound): CtrlMsg | undefined {
  try {
    const control = CtrlMsg.decode(message.buffer, message.payloadStart, message.payloadEnd);
    return control.type === CtrlType.partitioning && control.serverId !== "" ? control : undefined;
  } catch (error) {
    if (error instanceof Malformed) return undefined;
    throw error;
  }
}

/**
 * The names with a 16-bit little-endian length each, in as many lists as it takes to keep each below `sizeMax` bytes.
 */
export function encodeLists(names: readonly string[], sizeMax: number): Uint8Array[] {
  const lists: Uint8Array[] = [];
  let parts: number[] = [];
  for (const name of names) {
    const bytes = new TextEncoder().encode(name);
    if (bytes.length + 2 > sizeMax) throw new StartFailed("message payload too small to send channels list");
    if (parts.length + bytes.length + 2 > sizeMax) {
      lists.push(Uint8Array.from(parts));
      parts = [];
    }
    parts.push(bytes.length & 0xff, bytes.length >> 8, ...bytes);
  }
  return [...lists, Uint8Array.from(parts)];
}

/** `undefined` when the bytes are no such list. */
export function decodeList(bytes: Uint8Array): string[] | undefined {
  const names: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = (bytes[at] ?? 0) | (bytes[at + 1] ?? 0) << 8;
    if (at + 2 + length > bytes.length) return undefined;
    names.push(new TextDecoder().decode(bytes.subarray(at + 2, at + 2 + length)));
    at += 2 + length;
  }
  return names;
}
