/**
 * What is wrong with this server, in words: a store that takes nothing, a disk that fills up, messages that were removed
 * before a durable got them. Looked at now and then, while no client publishes, too.
 */
import type { Clock } from "../ports/clock.ts";
import type { DiskSpace } from "../ports/files.ts";
import type { Troubles } from "../ports/journal.ts";
import { type Store, StoreFailed } from "../ports/store.ts";
import { formatBytes } from "../protocol/measures.ts";
import type { Millis } from "../protocol/units.ts";
import { type Backlog, backlogsOf, type Machine } from "../streaming/mod.ts";
import type { Recorder } from "./replica/mod.ts";
import type { RefusedPublishes } from "./requests/mod.ts";

/** A folder that this server writes to, and the room on its disk. */
export interface Place extends DiskSpace {
  readonly path: string;
}

export interface TroubleParts {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly store: Store;
  readonly refused: RefusedPublishes;
  readonly deadLetters: { readonly trouble: string };
  readonly clock: Clock;
  /** This node's name in its cluster; empty alone. */
  readonly nodeId: string;
  readonly places: () => readonly Place[];
}

/** A disk fills up when less than this share is free, unless that is more than could be needed soon. */
const SCARCE_SHARE = 0.05;
const ENOUGH_BYTES = 1024 ** 3;
/** Not even small messages fit any more. */
const FULL_BYTES = 4096;
/** How long it is told that a durable has missed messages. */
const MISSED_MEMORY: Millis = 3_600_000;

interface Missed {
  readonly backlog: Backlog;
  readonly at: Millis;
}

export class TroubleWatch {
  readonly #parts: TroubleParts;
  #unreached = "";
  /** By the durable's names. */
  #missed = new Map<string, Missed>();

  constructor(parts: TroubleParts) {
    this.#parts = parts;
  }

  /** Finds out what would not be noticed otherwise. */
  async look(): Promise<void> {
    this.#lookForMissed();
    try {
      await this.#parts.store.reach?.();
      this.#unreached = "";
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#unreached = error.message;
    }
  }

  get places(): readonly Place[] {
    return this.#parts.places();
  }

  get present(): Troubles {
    const { refused, clock, machine } = this.#parts;
    const found = this.places;
    const full = found.find(({ free }) => free < FULL_BYTES);
    const reason = refused.storeFailure(clock.now()) ?? this.#unreached;
    const cause = reason === "" && full !== undefined ? `no room is left on the disk of ${full.path}` : reason;
    const scarce = found.filter((place) => place !== full && isScarce(place)).map(scarceText);
    const { trouble } = this.#parts.deadLetters;
    const letters = machine.leading && trouble !== "" ? [trouble] : [];
    const warnings = [...scarce.map((text) => this.#named(text)), ...this.#missedText(), ...letters];
    if (cause === "") return { failure: "", warnings };
    // Followers refuse no publishes.
    if (machine.leading) return { failure: this.#named(`Publishes are refused: ${cause}`), warnings };
    return { failure: "", warnings: [this.#named(`Nothing can be stored: ${cause}`), ...warnings] };
  }

  #named(text: string): string {
    const { nodeId } = this.#parts;
    return nodeId === "" ? text : `node ${JSON.stringify(nodeId)}: ${text.charAt(0).toLowerCase()}${text.slice(1)}`;
  }

  /** Only a leader knows for certain what was sent. */
  #lookForMissed(): void {
    const { machine, recorder, clock } = this.#parts;
    const now = clock.now();
    const missed = new Map<string, Missed>();
    for (const channel of machine.leading ? machine.state.channels.values() : []) {
      if (channel.durables.size + channel.groups.size === 0) continue;
      for (const backlog of backlogsOf(channel, recorder.channels.get(channel.name)?.messages.first ?? 0)) {
        if (backlog.missed === 0) continue;
        const key = JSON.stringify([channel.name, backlog.clientId, backlog.durableName, backlog.queueName]);
        const before = this.#missed.get(key);
        const isNews = before === undefined || before.backlog.missed < backlog.missed;
        missed.set(key, { backlog, at: isNews ? now : before.at });
      }
    }
    this.#missed = missed;
  }

  #missedText(): string[] {
    const now = this.#parts.clock.now();
    const [first, ...others] = [...this.#missed.values()].filter(({ at }) => now - at < MISSED_MEMORY);
    if (first === undefined) return [];
    const { channel, missed } = first.backlog;
    const more = others.length === 0 ? "" : `, and other durables missed messages too (${others.length})`;
    const messages = missed === 1 ? "1 message was" : `${missed} messages were`;
    const stream = channel.stream?.config.name;
    const place = stream === undefined ? `channel ${JSON.stringify(channel.name)}` : `stream ${JSON.stringify(stream)}`;
    return [`${messages} removed from ${place} before delivery to ${subscriberText(first.backlog)}${more}`];
  }
}

function subscriberText({ channel, clientId, durableName, queueName }: Backlog): string {
  if (queueName === "") return `durable ${JSON.stringify(durableName)} of client ${JSON.stringify(clientId)}`;
  const group = `${durableName}:${queueName}`;
  const consumer = channel.groups.get(group)?.consumer;
  return consumer === undefined
    ? `durable group ${JSON.stringify(group)}`
    : `consumer ${JSON.stringify(consumer.name)}`;
}

function isScarce({ free, size }: Place): boolean {
  return free < Math.min(SCARCE_SHARE * size, ENOUGH_BYTES);
}

function scarceText({ path, free, size }: Place): string {
  return `${formatBytes(free)} of ${formatBytes(size)} are left on the disk of ${path}`;
}
