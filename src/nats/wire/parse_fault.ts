/** The log texts for parse errors, with the Go server's wording where that is informative. */
import { quoted, readable, textOf } from "./frames.ts";
import { Failure, type FrameParser } from "./parser.ts";
import { clientVerbs, leafVerbs, routeVerbs, Verb } from "./verbs.ts";

/** The bytes that are quoted of unparsable input, and of a line's arguments. */
const MAX_SNIPPET = 32;
const MAX_ARGUMENTS = 256;

const WITH_HEADER: readonly Verb[] = [Verb.HeaderPublish, Verb.RouteHeaderMessage, Verb.LeafHeaderMessage];

/** The Go server's name for the function that reads each verb. */
const readers = new Map<Verb, string>([
  [Verb.Publish, "processPub"],
  [Verb.HeaderPublish, "processHeaderPub"],
  [Verb.Subscribe, "processSub"],
  [Verb.Unsubscribe, "processUnsub"],
  [Verb.RouteMessage, "processRoutedMsgArgs"],
  [Verb.RouteHeaderMessage, "processRoutedHeaderMsgArgs"],
  [Verb.RouteSubscribe, "processRemoteSub"],
  [Verb.RouteUnsubscribe, "processRemoteUnsub"],
  [Verb.LeafMessage, "processLeafMsgArgs"],
  [Verb.LeafHeaderMessage, "processLeafHeaderMsgArgs"],
  [Verb.LeafSubscribe, "processLeafSub"],
  [Verb.LeafUnsubscribe, "processLeafUnsub"],
]);

/** Describes why the parser has stopped. */
export function refusalOfUnparsed(parser: FrameParser, failure: Failure): string {
  const { limits, failedAt, end } = parser;
  if (failure === Failure.Malformed) {
    const isMistaken = parser.verb === Verb.HeaderPublish && !parser.headers;
    return isMistaken ? "message headers not supported" : refusalOfArguments(parser, malformation(parser));
  }
  if (failure === Failure.MaxPayload) {
    return `maximum payload exceeded: ${argument(parser, parser.tokenCount - 1)} vs ${limits.maxPayload}`;
  }
  const snippet = readable(quoted(textOf(parser.buffer, failedAt, Math.min(end, failedAt + MAX_SNIPPET))));
  if (failure === Failure.MaxControlLine) {
    return `maximum control line exceeded: max_control_line ${limits.maxControlLine} (snip: ${snippet}...)`;
  }
  return `parser ERROR: proto='${snippet}...'`;
}

/** Describes a fault in the arguments of the last line. */
export function refusalOfArguments({ buffer, verb, argumentsStart, argumentsEnd }: FrameParser, what: string): string {
  const end = Math.min(argumentsEnd, argumentsStart + MAX_ARGUMENTS);
  const text = readable(quoted(textOf(buffer, argumentsStart, end)));
  return `${readers.get(verb)} ${what}: ${text}${end < argumentsEnd ? "..." : ""}`;
}

function malformation(parser: FrameParser): string {
  const { verb, tokenCount } = parser;
  const rule = [...clientVerbs, ...routeVerbs, ...leafVerbs].find((each) => each.verb === verb)!;
  if (tokenCount < rule.least || tokenCount > rule.most) return "Parse Error";
  const withHeader = WITH_HEADER.includes(verb);
  if (!withHeader) return "Bad or Missing Size";
  const [header, size] = [argument(parser, tokenCount - 2), argument(parser, tokenCount - 1)].map((text) =>
    /^\d{1,9}$/.test(text)
  );
  if (!header) return "Bad or Missing Header Size";
  return size ? "Header Size larger then TotalSize" : "Bad or Missing Total Size";
}

function argument({ buffer, tokens }: FrameParser, index: number): string {
  return textOf(buffer, tokens[2 * index]!, tokens[2 * index + 1]!);
}
