/** The channel whose messages are never acknowledged, and the dead letters that they become. */
import { StoreFailed } from "../../../src/ports/store.ts";
import type { ResolvedLimits } from "../../../src/protocol/limits.ts";
import { readLetter } from "../../../src/protocol/messages/letter_headers.ts";
import { MessageParts } from "../../../src/protocol/messages/message_headers.ts";
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import type { Host } from "./host.ts";

export const POISON = "poison";
const DEAD = "dead";
const NAME = "dead letters";

export class DeadLetterWatch {
  /** The source sequence of each dead letter, and the reverse mapping. */
  readonly #origins = new Map<Sequence, Sequence>();
  readonly #letters = new Map<Sequence, Sequence>();
  /** By process: the last dead letter that was checked. */
  readonly #seen = new Map<string, Sequence>();

  /** Returns the limits of {@link POISON}, which extend the usual ones. */
  limitsOf(usual: ResolvedLimits["channels"][number]): ResolvedLimits["channels"] {
    const unlimited = { ...usual, maxMessages: 0 };
    return [
      { ...unlimited, pattern: POISON, maxDeliver: 2, backoff: [40], deadLetter: DEAD },
      { ...unlimited, pattern: DEAD },
    ];
  }

  /** No message becomes two dead letters, and all hosts have the same ones. */
  looked(host: Host): void {
    const messages = host.node?.server?.recorder.channels.get(DEAD)?.messages;
    const life = `${host.name} ${host.boot}`;
    const from = (this.#seen.get(life) ?? 0) + 1;
    if (messages === undefined || messages.last < from) return;
    try {
      messages.read(from, messages.last, Infinity, (sequence, buffer, start, end) => {
        const parts = new MessageParts();
        parts.find(buffer, start, end);
        const letter = readLetter(buffer.subarray(parts.headersStart, parts.headersEnd));
        if (letter?.channel !== POISON) throw new Violation(NAME, `${host.name}: ${sequence} is no letter`);
        this.#compare(host, sequence, letter.sequence);
        this.#seen.set(life, sequence);
        return true;
      });
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
    }
  }

  #compare(host: Host, sequence: Sequence, origin: Sequence): void {
    const [knownOrigin = origin, knownLetter = sequence] = [this.#origins.get(sequence), this.#letters.get(origin)];
    if (knownOrigin !== origin) {
      throw new Violation(NAME, `${host.name}: letter ${sequence} is of ${origin}, elsewhere of ${knownOrigin}`);
    }
    if (knownLetter !== sequence) {
      throw new Violation(NAME, `${host.name}: ${origin} is letter ${sequence}, and ${knownLetter} as well`);
    }
    this.#origins.set(sequence, origin);
    this.#letters.set(origin, sequence);
  }

  /** Returns whether every message has become a dead letter. */
  isComplete({ node }: Host): boolean {
    return this.#letters.size === (node!.server!.machine.state.channels.get(POISON)?.last ?? 0);
  }

  get lack(): string {
    return `${this.#letters.size} dead letters`;
  }
}
