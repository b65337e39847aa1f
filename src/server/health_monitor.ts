/**
 * Detects this server's health problems: a store that rejects writes, low disk space or memory, a lost hub, and messages that were removed before
 * delivery to a durable. The checks run periodically, so they also work while no client publishes.
 */
import { type Clock, sleep } from "../ports/clock.ts";
import type { DiskSpace } from "../ports/files.ts";
import type { HealthProblems } from "../ports/journal.ts";
import { LEAF_REPLY_TIMEOUT, type LeafLinks, type LeafRemoteState } from "../ports/leaf_links.ts";
import { type Store, StoreFailed } from "../ports/store.ts";
import { fits, isLow as isLowOnRoom, type Room } from "../protocol/disk_budget.ts";
import { formatBytes } from "../protocol/measures.ts";
import type { Alarm, AlarmKind } from "../protocol/monitoring/alarms.ts";
import type { Millis } from "../protocol/units.ts";
import {
  Agenda,
  type Channel,
  type Durable,
  durablesOf,
  type Machine,
  missedBy,
  unclaimedOf,
} from "../streaming/mod.ts";
import type { Recorder } from "./replica/mod.ts";
import type { RefusedPublishes } from "./publish/mod.ts";
import { Pauses } from "../ports/time_slices.ts";
import { sharedDomains } from "./shared_domains.ts";
import { DiskForecast } from "./disk_forecast.ts";
import { channelLabel, streamLabel } from "../protocol/channel_labels.ts";

/** A directory that this server writes to, with its disk's free space. */
export interface Place extends DiskSpace {
  readonly path: string;
  readonly room: Room;
}

export interface HealthDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly store: Store;
  readonly refused: RefusedPublishes;
  readonly deadLetters: { readonly problem: string };
  readonly clock: Clock;
  /** Empty on a standalone server. */
  readonly nodeId: string;
  readonly memoryWarnings?: () => readonly Alarm[];
  readonly places: () => readonly Place[];
  /** Whether the disks of the cluster admit messages of this size now. */
  readonly hasSpaceFor: (bytes: number) => boolean;
  readonly leaves?: (() => LeafLinks | undefined) | undefined;
  readonly settingDigests?: (() => HealthProblems["settings"]) | undefined;
  readonly processWarnings?: ((isLeading: boolean) => readonly Alarm[]) | undefined;
}

/** Disk space is low when it is below both this share and `ENOUGH_BYTES`, or near the headroom. */
const LOW_SHARE = 0.05;
const ENOUGH_BYTES = 1024 ** 3;
/** The refusal of messages that do not fit on one of this server's own disks. */
const LACK_OF_ROOM = /^no space left on the disk of (?!node )/;
/** The same for the disk of another node. */
const LACK_ON_MEMBER = /^no space left on the disk of node /;
/** How long the warning about missed messages stays. */
const MISSED_WARNING_DURATION: Millis = 3_600_000;
/** The same for messages that a leaf connection has dropped. */
const DROP_WARNING_DURATION: Millis = 300_000;
const FORECAST_HOURS = 24;
const POLL_INTERVAL: Millis = 20;

interface Missed {
  readonly channel: Channel;
  readonly subscriber: string;
  readonly count: number;
  readonly at: Millis;
}

export class HealthMonitor {
  readonly #deps: HealthDependencies;
  readonly #forecasts = new Map<string, DiskForecast>();
  readonly #agenda: Agenda;
  #storeError = "";
  /** Keyed by channel and subscriber. */
  #missed = new Map<string, Missed>();

  constructor(deps: HealthDependencies) {
    this.#deps = deps;
    this.#agenda = new Agenda(deps.machine);
  }

  /** Runs the periodic checks. */
  async look(): Promise<void> {
    for (const { path, free } of this.places) {
      if (!this.#forecasts.has(path)) this.#forecasts.set(path, new DiskForecast());
      this.#forecasts.get(path)?.observe(free, this.#deps.clock.now());
    }
    await this.#checkMissed();
    try {
      await this.#deps.store.reach?.();
      this.#storeError = "";
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#storeError = error.message;
    }
  }

  /** Resolves when each connected hub has replied to a new ping, or is overdue. */
  async pingHubs(): Promise<void> {
    const { clock } = this.#deps;
    const leaves = this.#deps.leaves?.();
    leaves?.pingRemotes();
    // On a busy connection, a later ping may be awaited at every poll.
    const end = clock.now() + LEAF_REPLY_TIMEOUT;
    while (clock.now() <= end && leaves?.remotes().some(({ isAwaited }) => isAwaited)) {
      await sleep(clock, POLL_INTERVAL);
    }
  }

  get places(): readonly Place[] {
    return this.#deps.places();
  }

  /** Whether a disk of this server is full, or has lately had no room for a publish. */
  get isOutOfSpace(): boolean {
    const { refused, clock } = this.#deps;
    const hasRefused = LACK_OF_ROOM.test(refused.storeFailure(clock.now()) ?? "");
    return this.places.some((place) => isFull(place) || (hasRefused && isLow(place)));
  }

  get present(): HealthProblems {
    const settings = this.#deps.settingDigests?.();
    const { failure, warnings } = this.#problems;
    const details = failure === undefined ? warnings : [failure, ...warnings];
    return {
      failure: failure?.text ?? "",
      warnings: warnings.map(({ text }) => text),
      details,
      ...settings && { settings },
    };
  }

  get #problems(): { readonly failure?: Alarm; readonly warnings: readonly Alarm[] } {
    const { refused, clock, machine, recorder } = this.#deps;
    const found = this.places;
    const full = found.find(isFull);
    const refusal = refused.storeFailure(clock.now());
    // The space has been freed since, or the refused batch was larger than the disk.
    const isPast = LACK_ON_MEMBER.test(refusal ?? "")
      ? this.#deps.hasSpaceFor(refused.storeBytes)
      : LACK_OF_ROOM.test(refusal ?? "") && found.length > 0 && !found.some(isLow);
    const reason = (isPast ? undefined : refusal) ?? recorder.policy.problem?.message ?? this.#storeError;
    const cause = reason === "" && full !== undefined ? `no space is left on the disk of ${full.path}` : reason;
    const low = found.filter((place) => place !== full && isLow(place)).map(lowSpaceText);
    const { problem } = this.#deps.deadLetters;
    const letters = machine.leading && problem !== "" ? [problem] : [];
    const leaves = this.#deps.leaves?.();
    const links = leaves === undefined ? [] : [
      ...leaves.remotes().flatMap(remoteAlarm),
      ...of("leaf_dropping", dropText(leaves, clock.now())),
      ...of("leaf_shared_domain", sharedDomains(leaves.connections(), machine.state)),
    ];
    const memory = this.#deps.memoryWarnings?.() ?? [];
    const own = [
      ...of("disk_low", low),
      ...of("disk_filling", this.#fillingText(found)),
      ...memory,
      ...links,
      ...this.#deps.processWarnings?.(machine.leading) ?? [],
    ];
    const warnings = [
      ...own.map((alarm) => this.#named(alarm)),
      ...of("missed", this.#missedText()),
      ...of("dead_letter_refused", letters),
    ];
    if (cause === "") return { warnings };
    // The cause can be the operating system's text.
    const kind = /no space/i.test(cause) ? "store_full" : "store_failed";
    // Followers refuse no publishes.
    if (machine.leading) return { failure: this.#named({ kind, text: `Publishes are refused: ${cause}` }), warnings };
    return { warnings: [this.#named({ kind, text: `Nothing can be stored: ${cause}` }), ...warnings] };
  }

  /** The directories are often on one disk, so only the first is named. */
  #fillingText(places: readonly Place[]): string[] {
    return places.filter((place) => !isLow(place)).flatMap(({ path }) => {
      const hours = Math.ceil((this.#forecasts.get(path)?.timeLeft ?? Infinity) / 3_600_000);
      return hours > FORECAST_HOURS ? [] : [`at its present growth, the disk of ${path} is full within ${hours} h`];
    }).slice(0, 1);
  }

  #named({ kind, text }: Alarm): Alarm {
    const { nodeId: node } = this.#deps;
    if (node === "") return { kind, text };
    return { kind, text: `node ${JSON.stringify(node)}: ${text.charAt(0).toLowerCase()}${text.slice(1)}`, node };
  }

  /** Only the leader knows exactly what was delivered. */
  async #checkMissed(): Promise<void> {
    const { machine, recorder, clock } = this.#deps;
    const now = clock.now();
    const pauses = new Pauses(clock);
    const missed = new Map<string, Missed>();
    const note = (channel: Channel, count: number, durable?: Durable) => {
      if (count === 0) return;
      this.#agenda.again(channel.name);
      const subscriber = durable === undefined ? "any consumer" : subscriberText(durable);
      const key = JSON.stringify([channel.name, subscriber]);
      const before = this.#missed.get(key);
      missed.set(key, { channel, subscriber, count, at: before?.count === count ? before.at : now });
    };
    for (const channel of machine.leading ? this.#agenda.takeChannels() : []) {
      note(channel, unclaimedOf(channel));
      if (channel.durables.size + channel.groups.size === 0) continue;
      for (const durable of durablesOf(channel)) {
        note(channel, missedBy(durable, recorder.channels.get(channel.name)?.messages.first ?? 0), durable);
        if (pauses.isDue) await pauses.pause();
      }
    }
    this.#missed = missed;
  }

  #missedText(): string[] {
    const now = this.#deps.clock.now();
    const [first, ...others] = [...this.#missed.values()].filter(({ at }) => now - at < MISSED_WARNING_DURATION);
    if (first === undefined) return [];
    const { subscriber, channel: { name, stream }, count: missed } = first;
    const more = others.length === 0 ? "" : `, and other durables missed messages too (${others.length})`;
    const messages = missed === 1 ? "1 message was" : `${missed} messages were`;
    const place = stream === undefined ? channelLabel(name) : streamLabel(stream.account, stream.config.name);
    return [`${messages} removed from ${place} before delivery to ${subscriber}${more}`];
  }
}

function subscriberText({ channel, clientId, durableName, queueName }: Durable): string {
  if (queueName === "") return `durable ${JSON.stringify(durableName)} of client ${JSON.stringify(clientId)}`;
  const group = `${durableName}:${queueName}`;
  const consumer = channel.groups.get(group)?.consumer;
  return consumer === undefined
    ? `durable group ${JSON.stringify(group)}`
    : `consumer ${JSON.stringify(consumer.name)}`;
}

function of(kind: AlarmKind, texts: readonly string[]): Alarm[] {
  return texts.map((text) => ({ kind, text }));
}

/** The error can be the text of a hub or of the TLS library. It only selects the remedy. */
function remoteAlarm({ name, account, error }: LeafRemoteState): Alarm[] {
  if (error === undefined) return [];
  const remote = `the leaf remote ${JSON.stringify(name)} of account ${JSON.stringify(account)}`;
  const kind = /Loop detected/.test(error)
    ? "leaf_loop"
    : /TLS handshake error: .*certificate/.test(error)
    ? "leaf_certificate"
    : "leaf_disconnected";
  return [{ kind, text: `${remote} is not connected: ${error}` }];
}

function dropText({ drops: { last } }: LeafLinks, now: Millis): string[] {
  if (last === undefined || now - last.at >= DROP_WARNING_DURATION) return [];
  const reason = {
    max_pending: "the link is too slow, and max_pending is reached",
    memory: "the link is too slow, and this server has no memory for more output",
    max_payload: "they exceed that server's max_payload",
  }[last.limit];
  return [`the leaf connection with ${JSON.stringify(last.name)} has dropped messages: ${reason}`];
}

function isFull({ room }: Place): boolean {
  return !fits(room, { kind: "message", bytes: 1 });
}

function isLow({ free, size, room }: Place): boolean {
  return free < Math.min(LOW_SHARE * size, ENOUGH_BYTES) || isLowOnRoom(room);
}

function lowSpaceText({ path, free, size, freeFiles, room }: Place): string {
  if (isLowOnRoom({ ...room, bytes: Infinity })) return `${freeFiles} inodes are left on the disk of ${path}`;
  return `${formatBytes(free)} of ${formatBytes(size)} are left on the disk of ${path}`;
}
