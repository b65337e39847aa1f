/** The `mirror` and `sources` of a stream configuration. The stream that either one copies from is its origin. */
import { isReservedDestination, isServerSubject } from "../../subjects/reserved_subjects.ts";
import { findInSteps, type Steps } from "../../steps.ts";
import { covers, overlap } from "../../subjects/subjects.ts";
import { type ApiError, ApiErrors, invalidStream } from "../api_error.ts";
import { JsonFields, WrongField } from "../json_fields.ts";
import { isLiteralSubject, isName, isSubject } from "../names.ts";
import { readRule, refusalOfRule, type SubjectRule } from "./stream_additions.ts";
import { fnv1a } from "../../bytes/text.ts";

const SOURCES_MAX = 10_000;
/** The overlap check is quadratic in this number. */
const TRANSFORMS_MAX = 256;

export interface StreamSource {
  /** The name of the origin stream. */
  readonly name: string;
  readonly opt_start_seq?: number;
  /** RFC 3339. */
  readonly opt_start_time?: string;
  readonly filter_subject?: string;
  /** Only messages that match a `src` are copied; a `dest` that is not empty rewrites their subject. */
  readonly subject_transforms?: readonly SubjectRule[];
  /** Set if the origin is in another domain or account: the prefixes of its API and of its deliveries. */
  readonly external?: { readonly api: string; readonly deliver?: string };
  /** The durable push consumer that the origin's operator has created for this copy. It selects the messages. */
  readonly consumer?: { readonly name: string; readonly deliver_subject: string };
}

export interface Origins {
  readonly mirror?: StreamSource;
  readonly sources?: readonly StreamSource[];
}

/** Throws WrongField if a field has the wrong type, and returns an error if its value is invalid. */
export function* readOrigins(fields: JsonFields, isLenient: boolean = false): Steps<Origins | ApiError> {
  const mirror = fields.value("mirror");
  const sources = fields.value("sources") ?? [];
  if (!Array.isArray(sources)) throw new WrongField("sources");
  if (sources.length > SOURCES_MAX) return invalidStream(`too many sources, maximum allowed is ${SOURCES_MAX}`);
  const read = mirror === undefined ? [] : [readOrigin(mirror, "mirror", isLenient)];
  yield* findInSteps(sources, (each) => void read.push(readOrigin(each ?? {}, "source", isLenient)));
  const refusal = read.find((each) => "err_code" in each);
  if (refusal !== undefined) return refusal as ApiError;
  const origins = read as StreamSource[];
  if (mirror === undefined) return origins.length === 0 ? {} : refusalOfSources(origins) ?? { sources: origins };
  if (sources.length > 0) return ApiErrors.mirrorWithSources;
  if ((fields.whole("first_seq") ?? 0) > 0) {
    return badRequest(10143, "stream mirrors can not have first sequence configured");
  }
  return refusalOfMirror(origins[0]!) ?? { mirror: origins[0]! };
}

function refusalOfMirror(mirror: StreamSource): ApiError | undefined {
  const invalid = invalidFilter(mirror);
  if (invalid !== undefined) return badRequest(10151, `mirror transform source: invalid subject ${invalid}`);
  return hasPair(mirror, overlap) ? badRequest(10152, "mirror subject filters can not overlap") : undefined;
}

function refusalOfSources(sources: readonly StreamSource[]): ApiError | undefined {
  if (new Set(sources.map(sourceKey)).size < sources.length) {
    return badRequest(10140, "duplicate source configuration detected");
  }
  const consumers = sources.flatMap(({ name, external, consumer }) =>
    consumer === undefined ? [] : [`${name} ${external?.api} ${consumer.name}`]
  );
  if (new Set(consumers).size < consumers.length) return badRequest(10216, "duplicate stream source consumer detected");
  const invalid = sources.map(invalidFilter).find((filter) => filter !== undefined);
  if (invalid !== undefined) return badRequest(10145, `source transform source: invalid subject ${invalid}`);
  return sources.some((source) => hasPair(source, covers))
    ? badRequest(10147, "source filters can not overlap")
    : undefined;
}

function invalidFilter(
  { filter_subject: filter = "", subject_transforms: transforms = [] }: StreamSource,
): string | undefined {
  return isInvalidFilter(filter) ? filter : transforms.find(({ src }) => isInvalidFilter(src))?.src;
}

function isInvalidFilter(filter: string): boolean {
  return filter !== "" && !isSubject(filter);
}

/** Returns whether the filters of two different transforms are related. */
function hasPair(
  { subject_transforms: transforms = [] }: StreamSource,
  related: (a: string, b: string) => boolean,
): boolean {
  if (transforms.length < 2) return false;
  const filters = transforms.map(({ src }) => src || ">");
  return filters.some((a, i) => filters.some((b, j) => i !== j && related(a, b)));
}

/** The server writes both prefixes into protocol lines, so they must be literal subjects. */
export function refusalOfExternalApi(
  { api = "", deliver = "" }: Partial<NonNullable<StreamSource["external"]>>,
): ApiError | undefined {
  if (api === "" && deliver === "") return undefined;
  const isLiteral = (subject: string) => subject === "" || isLiteralSubject(subject);
  if (!isLiteral(deliver)) {
    return badRequest(10024, `stream external delivery prefix ${JSON.stringify(deliver)} must not contain wildcards`);
  }
  if (isReservedDestination(`${deliver}.`) || isServerSubject(new TextEncoder().encode(`${api}.`))) {
    return invalidStream("stream external prefixes can not be subjects on which the server takes commands");
  }
  if (isLiteral(api)) return undefined;
  return invalidStream(`stream external api prefix ${JSON.stringify(api)} must be a valid subject without wildcards`);
}

function badRequest(err_code: number, description: string): ApiError {
  return { code: 400, err_code, description };
}

function readOrigin(value: unknown, kind: "mirror" | "source", isLenient: boolean): StreamSource | ApiError {
  const fields = new JsonFields(value);
  const name = fields.text("name") ?? "";
  const sequence = fields.sequence("opt_start_seq") ?? 0;
  const time = fields.time("opt_start_time") ?? "";
  const filter = fields.text("filter_subject") ?? "";
  const rules = (fields.value("subject_transforms") ?? []) as readonly unknown[];
  if (!Array.isArray(rules)) throw new WrongField("subject_transforms");
  if (rules.length > TRANSFORMS_MAX) {
    return invalidStream(`too many subject transforms in a ${kind}, maximum allowed is ${TRANSFORMS_MAX}`);
  }
  const transforms = rules.map((rule) => readRule(rule)).filter((rule) => rule !== undefined);
  const given = fields.value("external");
  const external = given === undefined ? undefined : new JsonFields(given);
  const api = external?.text("api") ?? "";
  const deliver = external?.text("deliver") ?? "";
  const consumer = readConsumer(fields.value("consumer"));
  const unknown = isLenient ? undefined : fields.unknown;
  if (unknown !== undefined) return invalidStream(`this server does not support "${unknown}" of a stream's origin`);
  if (!isName(name)) {
    return kind === "mirror"
      ? badRequest(10142, "mirrored stream name is invalid")
      : badRequest(10141, "sourced stream name is invalid");
  }
  if (consumer !== undefined && (!isUsableConsumer(consumer) || sequence > 0 || time !== "" || filter !== "")) {
    return badRequest(kind === "mirror" ? 10213 : 10215, `stream ${kind} consumer config is invalid`);
  }
  if (sequence > 0 && time !== "") return ApiErrors.mirrorWithTwoStarts;
  if (filter !== "" && transforms.length > 0) {
    const reason = `${kind} with multiple subject transforms cannot also have a single subject filter`;
    return badRequest(kind === "mirror" ? 10150 : 10144, reason);
  }
  const refusal = transforms.map((rule) => refusalOfRule(kind, rule)).find(Boolean) ??
    refusalOfExternalApi({ api, deliver });
  if (refusal !== undefined) return refusal;
  return {
    name,
    ...(sequence > 0 ? { opt_start_seq: sequence } : {}),
    ...(time === "" ? {} : { opt_start_time: time }),
    ...(filter === "" ? {} : { filter_subject: filter }),
    ...(transforms.length === 0 ? {} : { subject_transforms: transforms.map(({ src, dest }) => ({ src, dest })) }),
    ...(api === "" ? {} : { external: { api, ...(deliver === "" ? {} : { deliver }) } }),
    ...(consumer === undefined ? {} : { consumer }),
  };
}

function readConsumer(value: unknown): StreamSource["consumer"] {
  if (value === undefined) return undefined;
  const fields = new JsonFields(value);
  return { name: fields.text("name") ?? "", deliver_subject: fields.text("deliver_subject") ?? "" };
}

function isUsableConsumer({ name, deliver_subject: subject }: NonNullable<StreamSource["consumer"]>): boolean {
  return isName(name) && isLiteralSubject(subject) && !isReservedDestination(subject);
}

/** Returns a stored identifier without spaces. A stream may source one name from several domains or with several filters. */
export function sourceKey(origin: StreamSource): string {
  const { name, external, consumer, filter_subject, subject_transforms: transforms } = origin;
  const place = (external?.api ?? "") + (consumer === undefined ? "" : ` consumer ${consumer.name}`);
  const filter = filter_subject ?? (transforms === undefined ? "" : JSON.stringify(transforms));
  return place === "" && filter === "" ? name : `${name}:${fnv1a(`${place} ${filter}`).toString(36)}`;
}

/** The header of a sourced message that holds the origin's key and the origin sequence. */
export const SOURCE_HEADER = "Nats-Stream-Source";
