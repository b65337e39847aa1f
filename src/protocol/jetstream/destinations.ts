/**
 * The subjects that a consumer or stream sends to, and the record of their reach. `../reach.ts` explains the mechanism.
 */
import { type Provenance, PUBLISH, sentBy } from "../provenance.ts";
import { ACCOUNT, ALL_LINKS, intersection, type Reach, reachText, union, zonesIn } from "../reach.ts";
import { JsonFields, parseRequest, WrongField } from "./json_fields.ts";

/** A client that sets this header only restricts its request, so it is never removed. */
export const CLIENTS_ONLY_HEADER = "Nss-Clients-Only";
const CLIENTS_ONLY_LINE = /\nNss-Clients-Only:([^\r\n]*)/g;
/** Tools that compare configurations ignore the keys below `_nats.`. */
const CLIENTS_ONLY = "_nats.nss.clients_only";

export const DEAD_LETTER = "nss.dead_letter";

/** An import or a domain can give the API any prefix. */
const CONFIGURES = /\.(?:(CONSUMER)\.(?:DURABLE\.)?CREATE|STREAM\.(?:CREATE|UPDATE|(RESTORE)))\.[^.]/;
/** A token that a subject transform computes, and those after it: some functions return several tokens. */
const COMPUTED = /(^|\.)(\$\d|[^.]*\{\{).*/s;

export interface Destinations {
  /** The prefix of the request's subject, with its last dot. */
  readonly api: string;
  /** The deliver subject, or a pattern of the republished subjects. Empty if there is none. */
  readonly subject: string;
  readonly deadLetter: string;
  /** Patterns of the subjects that are copied to it. */
  readonly filters: readonly string[];
  /** Whether it is an ordered consumer, which only its creator reads. */
  readonly isOrdered: boolean;
}

/** Of a consumer or a stream. */
interface Configuration {
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly deliver_subject?: string | undefined;
  readonly republish?: { readonly dest: string } | undefined;
}

export function hasDestinations(subject: string): boolean {
  return CONFIGURES.test(subject);
}

/** Returns `undefined` for another request, and for one that the API refuses as malformed. */
export function destinationsOf(subject: string, text: string): Destinations | undefined {
  const match = CONFIGURES.exec(subject);
  if (match === null) return undefined;
  const [, consumer, restore] = match;
  const api = subject.slice(0, match.index + 1);
  try {
    const request = new JsonFields(parseRequest(text.trim()));
    const config = consumer === undefined && restore === undefined ? request : partOf(request, "config");
    if (consumer === undefined) {
      const dest = partOf(config, "republish").text("dest") ?? "";
      return { api, subject: dest.replace(COMPUTED, "$1>"), deadLetter: "", filters: [], isOrdered: false };
    }
    const deadLetter: unknown = Reflect.get(Object(config.value("metadata")), DEAD_LETTER);
    const filters = [config.text("filter_subject") ?? "", ...config.texts("filter_subjects") ?? []].filter(Boolean);
    return {
      api,
      isOrdered: !config.text("durable_name") && config.text("ack_policy") === "none" && config.flag("mem_storage"),
      filters: filters.length === 0 ? [">"] : filters,
      subject: config.text("deliver_subject") ?? "",
      deadLetter: typeof deadLetter === "string" ? deadLetter : "",
    };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof WrongField) return undefined;
    throw error;
  }
}

/** Returns what the servers on a request's way have granted to it. */
export function grantedReach(headers: string): Reach {
  const granted = Array.from(headers.matchAll(CLIENTS_ONLY_LINE), ([, text = ""]) => zonesIn(text))
    .reduce<Reach>(intersection, undefined);
  // The requester's links are this account's only if the requester administers this account.
  return granted?.filter((zone) => zone !== ALL_LINKS || granted.includes(ACCOUNT));
}

export function reachOf({ metadata }: Configuration): Reach {
  const text = metadata?.[CLIENTS_ONLY];
  return text === undefined ? undefined : zonesIn(text);
}

/**
 * Records the reach of a request, whose own claim in the metadata is dropped. A request that keeps the destination of the
 * `present` configuration can only widen its reach.
 */
export function withReach<Config extends Configuration>(
  config: Config,
  granted: Reach,
  present?: Configuration,
): Config {
  const isKept = present !== undefined && destinationOf(present) === destinationOf(config);
  const reach = isKept ? union(reachOf(present), granted) : granted;
  if (reach !== undefined) return { ...config, metadata: { ...config.metadata, [CLIENTS_ONLY]: reachText(reach) } };
  if (config.metadata?.[CLIENTS_ONLY] === undefined) return config;
  const { [CLIENTS_ONLY]: _recorded, ...metadata } = config.metadata;
  return { ...config, metadata };
}

/** Returns the destination and its reach, as text to compare. */
export function destinationSetting(config: Configuration): string {
  return JSON.stringify([destinationOf(config), reachOf(config)]);
}

/** Returns the provenance of a push consumer's deliveries, or without `consumer` that of republished messages. */
export function provenanceOf(config: Configuration, channel: string, stream: string, consumer = ""): Provenance {
  const zones = reachOf(config);
  if (zones === undefined) return PUBLISH;
  return sentBy({ stream, consumer, zones, local: { channel, setting: destinationSetting(config) } });
}

function destinationOf({ deliver_subject: subject, republish }: Configuration): string | undefined {
  return subject ?? republish?.dest;
}

function partOf(fields: JsonFields, name: string): JsonFields {
  return new JsonFields(fields.value(name) ?? {});
}
