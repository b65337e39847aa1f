/**
 * Tracks which servers have replied to an admin command. With partitioning, each reply lists the other servers. Pure.
 */
import type { ChannelServer, ReplyHead } from "../../protocol/administration.ts";
import { firstOverlap } from "../../protocol/subjects/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import { shown } from "./table.ts";

/**
 * "one": the responsible server. "those there": every server that replies soon. "all": no server may be missing.
 * "clusters": a server of each cluster that replies soon to a probe.
 */
export type Wanted = "one" | "those there" | "all" | "clusters";

export interface ResponderScope {
  readonly wanted: Wanted;
  /** Only servers with a channel that matches one of these names or patterns count. Absent: all count. */
  readonly channels?: readonly string[] | undefined;
  /** Servers to skip. */
  readonly without?: readonly string[];
}

/** How long to wait for a known server when a partial result is acceptable. */
const TIMEOUT: Millis = 4_000;
/** Stop waiting for optional responders after this much silence, or a multiple of the last response time. */
const QUIET: Millis = 500;
const QUIET_SHARES = 4;
/** How long to wait for a silent server when all must reply. By then the others have noticed if it was replaced. */
const SILENCE_TIMEOUT: Millis = 6_000;
const CHANNELS_SHOWN = 5;
/** In ascending precedence: the most specific report about a server wins. */
const STATES = ["silent", "serving", "stopped"] as const;

export class Responders {
  readonly #scope: ResponderScope;
  readonly #askedAt: Millis;
  /** In the order of each server's first reply. */
  readonly #responses = new Map<string, ReplyHead>();
  #lastNews: Millis;

  constructor(scope: ResponderScope, now: Millis) {
    this.#scope = scope;
    this.#askedAt = this.#lastNews = now;
  }

  /** Adds a server's complete reply. Its latest one counts, because it has the newest list of peers. */
  add(response: ReplyHead, now: Millis): void {
    if (this.#scope.without?.includes(response.server) === true) return;
    const own = channelsOf(response);
    // Two servers never share a channel, so the earlier one has stopped.
    for (const [server, before] of this.#responses) {
      if (server !== response.server && firstOverlap(own, channelsOf(before)) !== undefined) {
        this.#responses.delete(server);
      }
    }
    if (!this.#responses.has(response.server)) this.#lastNews = now;
    this.#responses.set(response.server, response);
  }

  get responses(): readonly ReplyHead[] {
    return [...this.#responses.values()];
  }

  /** The servers that others have listed and that have not replied. */
  get missing(): readonly ChannelServer[] {
    const named = new Map<string, ChannelServer>();
    for (const { server, state, channels } of this.responses.flatMap(({ servers }) => servers ?? [])) {
      const before = named.get(server) ?? { state, channels };
      named.set(server, {
        server,
        state: STATES[Math.max(STATES.indexOf(state), STATES.indexOf(before.state))]!,
        channels: [...new Set([...before.channels, ...channels])],
      });
    }
    const { channels: wanted, without } = this.#scope;
    const replied = this.responses.flatMap(channelsOf);
    return [...named.values()].filter(({ server, channels }) => {
      if (this.#responses.has(server) || without?.includes(server) === true) return false;
      if (channels.length === 0) return true;
      return firstOverlap(channels, replied) === undefined && firstOverlap(channels, wanted ?? [">"]) !== undefined;
    });
  }

  /** The time at which to stop waiting, unless another reply arrives first. */
  get waitUntil(): Millis {
    const { wanted } = this.#scope;
    if (this.#responses.size === 0) return Infinity;
    if (wanted === "clusters") {
      if (this.responses.some(({ is_local: isLocal }) => isLocal === true)) return -Infinity;
      return this.#lastNews + QUIET + Math.min(this.#lastNews - this.#askedAt, QUIET);
    }
    if (wanted === "one" || this.responses.every(({ shared }) => shared !== true)) return -Infinity;
    const quietAt = this.#lastNews + QUIET + QUIET_SHARES * (this.#lastNews - this.#askedAt);
    const isOld = this.responses.some(({ shared, servers }) => shared === true && servers === undefined);
    const ends = this.missing.map(({ state }) => {
      if (wanted === "all") return state === "silent" ? this.#lastNews + SILENCE_TIMEOUT : Infinity;
      return { serving: this.#lastNews + TIMEOUT, silent: quietAt, stopped: -Infinity }[state];
    });
    return Math.max(isOld ? quietAt : -Infinity, ...ends);
  }
}

/** Returns the channels of the replying server. */
function channelsOf({ server, servers = [] }: ReplyHead): readonly string[] {
  return servers.filter((each) => each.server === server).flatMap(({ channels }) => channels);
}

const ABSENCE = {
  serving: "does not respond",
  stopped: "was stopped",
  silent:
    "does not accept admin commands: it is a Go server or an older release, or they are disabled (-administration=false)",
};

/** E.g. `server AbC with the channels foo, bar was stopped`. */
export function absenceOf({ server, state, channels }: ChannelServer): string {
  const more = channels.length - CHANNELS_SHOWN;
  const names = [...channels.slice(0, CHANNELS_SHOWN).map(shown), ...more > 0 ? [`${more} more`] : []].join(", ");
  return `server ${shown(server)} with ${names === "" ? "unknown channels" : `the channels ${names}`} ${
    ABSENCE[state]
  }`;
}
