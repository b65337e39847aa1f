/** Who has answered an order, and who is missing: where servers have channels of their own, each names the others. Pure. */
import type { AnswerHead, ChannelServer } from "../../protocol/administration.ts";
import { firstOverlap } from "../../protocol/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import { shown } from "./table.ts";

/** "one": the server that the order is for; "those there": all, but none for long; "all": none may be missing. */
export type Wanted = "one" | "those there" | "all";

export interface ResponderScope {
  readonly wanted: Wanted;
  /** Only servers that have some of these matter: names and patterns. Absent: all do. */
  readonly channels?: readonly string[] | undefined;
  /** Servers that are left out. */
  readonly without?: readonly string[];
}

/** For servers that are known of, where not all are needed. */
const TIMEOUT: Millis = 4_000;
/** Who may not answer at all has, when nothing new has come for so long, and for so many times what the last one took. */
const QUIET: Millis = 500;
const QUIET_SHARES = 4;
/** Where all are needed: the others notice by then that it was replaced, and say so when they are asked again. */
const SILENCE_TIMEOUT: Millis = 6_000;
const CHANNELS_SHOWN = 5;
/** Whoever says more of a server is right. */
const STATES = ["silent", "serving", "stopped"] as const;

export class Responders {
  readonly #scope: ResponderScope;
  readonly #askedAt: Millis;
  /** In the order in which servers answered first. */
  readonly #answers = new Map<string, AnswerHead>();
  #lastNews: Millis;

  constructor(scope: ResponderScope, now: Millis) {
    this.#scope = scope;
    this.#askedAt = this.#lastNews = now;
  }

  /** A server's whole answer; of several the last one counts, which knows best who else is there. */
  add(answer: AnswerHead, now: Millis): void {
    if (this.#scope.without?.includes(answer.server) === true) return;
    const own = channelsOf(answer);
    // No two have the same channels: the other one has ended meanwhile.
    for (const [server, before] of this.#answers) {
      if (server !== answer.server && firstOverlap(own, channelsOf(before)) !== undefined) this.#answers.delete(server);
    }
    if (!this.#answers.has(answer.server)) this.#lastNews = now;
    this.#answers.set(answer.server, answer);
  }

  get answers(): readonly AnswerHead[] {
    return [...this.#answers.values()];
  }

  /** Servers that others know, and that have not answered. */
  get missing(): readonly ChannelServer[] {
    const named = new Map<string, ChannelServer>();
    for (const { server, state, channels } of this.answers.flatMap(({ servers }) => servers ?? [])) {
      const before = named.get(server) ?? { state, channels };
      named.set(server, {
        server,
        state: STATES[Math.max(STATES.indexOf(state), STATES.indexOf(before.state))]!,
        channels: [...new Set([...before.channels, ...channels])],
      });
    }
    const { channels: wanted, without } = this.#scope;
    const answered = this.answers.flatMap(channelsOf);
    return [...named.values()].filter(({ server, channels }) => {
      if (this.#answers.has(server) || without?.includes(server) === true) return false;
      if (channels.length === 0) return true;
      return firstOverlap(channels, answered) === undefined && firstOverlap(channels, wanted ?? [">"]) !== undefined;
    });
  }

  /** When there is nothing more to wait for, unless a server answers before. */
  get waitUntil(): Millis {
    const { wanted } = this.#scope;
    if (this.#answers.size === 0) return Infinity;
    if (wanted === "one" || this.answers.every(({ shared }) => shared !== true)) return -Infinity;
    const quietAt = this.#lastNews + QUIET + QUIET_SHARES * (this.#lastNews - this.#askedAt);
    const isOld = this.answers.some(({ shared, servers }) => shared === true && servers === undefined);
    const ends = this.missing.map(({ state }) => {
      if (wanted === "all") return state === "silent" ? this.#lastNews + SILENCE_TIMEOUT : Infinity;
      return { serving: this.#lastNews + TIMEOUT, silent: quietAt, stopped: -Infinity }[state];
    });
    return Math.max(isOld ? quietAt : -Infinity, ...ends);
  }
}

/** Those that the one who answers has itself. */
function channelsOf({ server, servers = [] }: AnswerHead): readonly string[] {
  return servers.filter((each) => each.server === server).flatMap(({ channels }) => channels);
}

const ABSENCE = {
  serving: "does not answer",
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
