/**
 * Partitioning: several servers share a cluster id, and each owns different channels. They compare their lists and
 * refuse to serve a channel twice. Servers that accept admin commands also announce their channels and their shutdown,
 * in messages without a reply subject, which the Go server and older releases ignore.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import type { ChannelServer } from "../../protocol/administration.ts";
import { CtrlMsg, CtrlType } from "../../protocol/messages/client_messages.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import { firstOverlap, matches, partitionSubject } from "../../protocol/subjects/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { OtherServers } from "./other_servers.ts";

/** The replies count as complete after this much silence. */
const REPLIES_TIMEOUT: Millis = 1000;
/** The delay between a NATS topology change and the next comparison, so that interest can propagate first. */
const INTEREST_DELAY: Millis = 500;
/** The bytes that are reserved for the envelope of a channel list. */
const ENVELOPE_BYTES = 256;
/** Marks the request of a server that announces its channels once it serves them. Until then it is not recorded. */
const ANNOUNCES_LATER = "tells later";
const encoder = new TextEncoder();

export interface PartitionDependencies {
  readonly clusterId: string;
  readonly serverId: string;
  /** Names and patterns of the channels that are this server's. */
  readonly channels: readonly string[];
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly nuid: Nuid;
  /** Whether this server accepts admin commands. */
  readonly takesAdminCommands: boolean;
  /** This server must stop: a newly reachable server serves one of its channels. */
  readonly onConflict: (reason: string) => void;
}

export class Partitions {
  readonly #deps: PartitionDependencies;
  readonly #subject: string;
  readonly #others = new OtherServers();
  /** The encoded channel lists that are sent to other servers. */
  #lists: readonly Uint8Array[] = [];
  #subscription: BusSubscription | undefined;
  #cancelCheck: Cancel | undefined;
  #cancelPoll: Cancel | undefined;
  #cancelAnnouncement: Cancel | undefined;
  /** Whether the comparison with the other servers found no conflict. */
  #admitted = false;
  #stopped = false;

  /** Throws StartFailed when there are no channels. */
  constructor(deps: PartitionDependencies) {
    if (deps.channels.length === 0) throw new StartFailed("stan: no configured channel");
    this.#deps = deps;
    this.#subject = partitionSubject(deps.clusterId);
  }

  /** Names and patterns of the channels that are this server's. */
  get channels(): readonly string[] {
    return this.#deps.channels;
  }

  /** This server and the known owners of the other channels. */
  get servers(): readonly ChannelServer[] {
    const { serverId: server, channels } = this.#deps;
    return [{ server, state: "serving", channels }, ...this.#others.list];
  }

  /** Starts to reply to other servers. */
  listen(): void {
    this.#subscription = this.#deps.bus.subscribe(this.#subject, (message) => this.#receive(message));
  }

  /** Repeats the check after every NATS topology change. */
  watch(): void {
    this.#deps.bus.onTopology?.(() => this.#checkSoon());
  }

  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#cancelCheck?.();
    this.#cancelPoll?.();
    this.#cancelAnnouncement?.();
    this.#subscription?.unsubscribe();
    if (this.#admitted) this.#announce([new Uint8Array(0)]);
  }

  /** Whether this server's clients may use the channel here. */
  owns(channel: string): boolean {
    return this.#deps.channels.some((pattern) => matches(pattern, channel));
  }

  /** Compares channels with all other servers. Rejects with StartFailed if one of them serves a channel of this one. */
  async check(): Promise<void> {
    const { channels, bus } = this.#deps;
    this.#lists = encodeLists(channels, bus.maxPayload - ENVELOPE_BYTES);
    const conflict = await this.#compare();
    if (conflict !== undefined) throw conflict;
    if (this.#stopped) return;
    this.#admitted = true;
    this.#announce(this.#lists);
  }

  async #compare(): Promise<StartFailed | undefined> {
    const { bus, clock, nuid, serverId, takesAdminCommands } = this.#deps;
    const present = new Set<string>();
    const inbox = `_INBOX.${nuid.next()}`;
    let lastHeard = clock.now();
    let conflict: StartFailed | undefined;
    let endWait = () => {};
    const replies = bus.subscribe(inbox, (message) => {
      const response = decoded(message);
      if (response === undefined || response.serverId === serverId) return;
      lastHeard = clock.now();
      present.add(response.serverId);
      if (response.data.length > 0) {
        const channel = new TextDecoder().decode(response.data);
        conflict ??= new StartFailed(
          `channel "${channel}" causes conflict with channels on server "${response.serverId}"`,
        );
        endWait();
      }
    });
    const subject = encoder.encode(this.#subject);
    const reply = encoder.encode(inbox);
    const refId = takesAdminCommands ? ANNOUNCES_LATER : "";
    for (const data of this.#lists) {
      bus.publishRequest(subject, reply, CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data, refId }));
    }
    while (conflict === undefined && clock.now() < lastHeard + REPLIES_TIMEOUT) {
      await new Promise<void>((resolve) => {
        endWait = resolve;
        clock.wakeAt(lastHeard + REPLIES_TIMEOUT, resolve);
      });
    }
    replies.unsubscribe();
    if (conflict === undefined) this.#others.replied(present);
    return conflict;
  }

  #announce(lists: readonly Uint8Array[]): void {
    const { bus, serverId, takesAdminCommands } = this.#deps;
    if (!takesAdminCommands) return;
    for (const data of lists) {
      bus.publish(encoder.encode(this.#subject), CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data }));
    }
  }

  #checkSoon(): void {
    const { clock, onConflict } = this.#deps;
    if (this.#stopped) return;
    this.#cancelCheck?.();
    this.#cancelCheck = clock.wakeAt(clock.now() + INTEREST_DELAY, () => {
      this.check().catch((error: unknown) => {
        if (!(error instanceof StartFailed)) throw error;
        if (!this.#stopped) onConflict(`Partitioning error: ${error.message}`);
      });
    });
  }

  #receive(message: Inbound): void {
    const { serverId, channels } = this.#deps;
    const heard = decoded(message);
    const names = heard && decodeList(heard.data);
    if (heard === undefined || names === undefined || heard.serverId === serverId) return;
    if (message.replyEnd === message.replyStart) {
      if (names.length === 0) this.#others.stopped(heard.serverId);
      else this.#learn(heard.serverId, "serving", names);
    } else if (names.length > 0) {
      const conflict = firstOverlap(names, channels);
      this.#reply(message, conflict ?? "");
      if (conflict === undefined && heard.refId !== ANNOUNCES_LATER) this.#learn(heard.serverId, "silent", names);
      this.#announceSoon();
    }
  }

  #reply(message: Inbound, conflict: string): void {
    const { bus, serverId } = this.#deps;
    bus.publish(
      message.buffer.slice(message.replyStart, message.replyEnd),
      CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data: encoder.encode(conflict) }),
    );
  }

  #learn(server: string, state: "serving" | "silent", names: readonly string[]): void {
    const isNew = !this.#others.has(server);
    this.#others.found(server, state, names);
    if (isNew && this.#others.hasNameless) this.#pollSoon();
  }

  /**
   * Announces the channels again: the requester may not know this server, and others may have replaced it with a
   * conflicting server that is then refused.
   */
  #announceSoon(): void {
    const { clock } = this.#deps;
    this.#cancelAnnouncement?.();
    this.#cancelAnnouncement = clock.wakeAt(clock.now() + INTEREST_DELAY, () => {
      if (this.#admitted && !this.#stopped) this.#announce(this.#lists);
    });
  }

  /** Polls the servers again: a new one may have replaced a server whose channels are unknown. */
  #pollSoon(): void {
    const { clock } = this.#deps;
    this.#cancelPoll?.();
    this.#cancelPoll = clock.wakeAt(clock.now() + INTEREST_DELAY, () => void this.#compare());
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

/** Encodes the names, each with a 16-bit little-endian length prefix, into lists of at most `sizeMax` bytes. */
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

/** Returns `undefined` if the bytes are malformed. */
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
