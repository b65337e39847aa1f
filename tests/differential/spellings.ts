/** Writes a request in one of the many ways that Go decodes alike. */
import { SeededRandom } from "../support/seeded_random.ts";
import { generateHistory } from "./generator.ts";
import type { Fields, History, Json, Spelling } from "./history.ts";

/** nats-server decodes these with its own code, which refuses `null`. */
const ENUMERATION = /^(retention|discard|storage|compression|action|\w+_policy)$/;

export function spelledHistory(seed: number, length: number): History {
  const random = new SeededRandom(seed);
  return generateHistory(seed, length).map((step) => ({ ...step, spelling: { seed: random.below(2 ** 30) } }));
}

export function spell(request: Fields, { seed, isLenient = false }: Spelling): string {
  const random = new SeededRandom(seed);
  const keyOf = (name: string): string =>
    JSON.stringify(random.pick([
      name,
      name,
      name.toUpperCase(),
      name.replace(/(^|_)./g, (start) => start.toUpperCase()),
      name.replace("s", "\u017f").replace("k", "\u212a"),
    ]));
  const textOf = (value: Json, name: string): string => {
    if (Array.isArray(value)) return `[${value.map((each) => textOf(each, ""))}]`;
    if (!isFields(value) || name === "metadata") return JSON.stringify(value);
    const members = Object.entries(value).flatMap(([name, each]) =>
      occurrences(name, each, random).map((one) => `${keyOf(name)}:${textOf(one, name)}`)
    );
    return `{${[...members, ...isLenient && random.chance(0.5) ? ['"Unheard_Of":{"a":[1]}'] : []]}}`;
  };
  return Object.keys(request).length === 0 ? random.pick(["null", " {} "]) : textOf(request, "");
}

/** Returns the values of a repeated key. */
function occurrences(name: string, value: Json, random: SeededRandom): Json[] {
  if (ENUMERATION.test(name) || random.chance(0.6)) return [value];
  if (random.chance(0.4)) return random.chance(0.5) ? [null, value] : [value, null];
  if (typeof value === "number") return [7, value];
  if (typeof value === "boolean") return [!value, value];
  if (Array.isArray(value)) return [[...value, ...value], value];
  if (!isFields(value)) return [value, value];
  const entries = Object.entries(value);
  const cut = random.below(entries.length + 1);
  return [Object.fromEntries(entries.slice(0, cut)), Object.fromEntries(entries.slice(cut))];
}

function isFields(value: Json): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
