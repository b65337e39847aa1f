/**
 * The subjects that a consumer or stream sends to. The server to which the requester is connected checks them against its
 * permissions, and reports a missing right in a header. The leader records that in the configuration's metadata.
 */
import { type Provenance, PUBLISH, REPLY } from "../provenance.ts";
import { JsonFields, parseRequest, WrongField } from "./json_fields.ts";

/** A client that sets this header only restricts its request, so it is never removed. */
export const CLIENTS_ONLY_HEADER = "Nss-Clients-Only";
/** Tools that compare configurations ignore the keys below `_nats.`. */
const CLIENTS_ONLY = "_nats.nss.clients_only";

export const DEAD_LETTER = "nss.dead_letter";

/** An import or a domain can give the API any prefix. */
const CONFIGURES = /\.(?:(CONSUMER)\.(?:DURABLE\.)?CREATE|STREAM\.(?:CREATE|UPDATE|(RESTORE)))\.([^.]+)/;
/** A token that a subject transform computes, and those after it: some functions return several tokens. */
const COMPUTED = /(^|\.)(\$\d|[^.]*\{\{).*/s;

export interface Destinations {
  /** The subject of the request that creates the stream. */
  readonly streamCreation: string;
  /** The deliver subject, or a pattern of the republished subjects. Empty if there is none. */
  readonly subject: string;
  readonly deadLetter: string;
  /** Patterns of the subjects that are copied to it. */
  readonly filters: readonly string[];
}

type Configuration = { readonly metadata?: Readonly<Record<string, string>> | undefined };

export function hasDestinations(subject: string): boolean {
  return CONFIGURES.test(subject);
}

/** Returns `undefined` for another request, and for one that the API refuses as malformed. */
export function destinationsOf(subject: string, text: string): Destinations | undefined {
  const match = CONFIGURES.exec(subject);
  if (match === null) return undefined;
  const [, consumer, restore, stream] = match;
  const streamCreation = `${subject.slice(0, match.index)}.STREAM.CREATE.${stream}`;
  try {
    const request = new JsonFields(parseRequest(text.trim()));
    const config = consumer === undefined && restore === undefined ? request : partOf(request, "config");
    if (consumer === undefined) {
      const dest = partOf(config, "republish").text("dest") ?? "";
      return { streamCreation, subject: dest.replace(COMPUTED, "$1>"), deadLetter: "", filters: [] };
    }
    const deadLetter: unknown = Reflect.get(Object(config.value("metadata")), DEAD_LETTER);
    const filters = [config.text("filter_subject") ?? "", ...config.texts("filter_subjects") ?? []].filter(Boolean);
    return {
      streamCreation,
      filters: filters.length === 0 ? [">"] : filters,
      subject: config.text("deliver_subject") ?? "",
      deadLetter: typeof deadLetter === "string" ? deadLetter : "",
    };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof WrongField) return undefined;
    throw error;
  }
}

/** Records whether the requester lacks the right to publish to the destination. The request's own claim is dropped. */
export function withAudience<Config extends Configuration>(config: Config, isClientsOnly: boolean): Config {
  if (isClientsOnly) return { ...config, metadata: { ...config.metadata, [CLIENTS_ONLY]: "true" } };
  if (config.metadata?.[CLIENTS_ONLY] === undefined) return config;
  const { [CLIENTS_ONLY]: _recorded, ...metadata } = config.metadata;
  return { ...config, metadata };
}

/** Returns the provenance of a push consumer's deliveries, or of a stream's republished messages. */
export function provenanceOf({ metadata }: Configuration): Provenance {
  return metadata?.[CLIENTS_ONLY] === undefined ? PUBLISH : REPLY;
}

function partOf(fields: JsonFields, name: string): JsonFields {
  return new JsonFields(fields.value(name) ?? {});
}
