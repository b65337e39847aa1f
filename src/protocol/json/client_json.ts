/** Parses JSON from a client or a peer within fixed limits, which are checked before the parser allocates anything. */

/** Characters. Equal to the default `max_payload`. */
export const JSON_LENGTH_MAX = 1024 * 1024;
/** Nested arrays and objects. The deepest valid request has five levels; code that recurses over the result relies on this. */
export const JSON_DEPTH_MAX = 32;
/** Arrays, objects and members. Each takes about 60 bytes when it is parsed, which can be twenty times its text. */
export const JSON_PARTS_MAX = 65_536;

/** The text exceeds a limit. It is a SyntaxError, so callers can treat it like any other malformed JSON. */
export class JsonLimitExceeded extends SyntaxError {
  override readonly name = "JsonLimitExceeded";
}

/**
 * `JSON.parse` for untrusted text. Throws SyntaxError, or its subclass JsonLimitExceeded. A caller that passes `maxLength`
 * reads stored data, whose parts are not limited.
 */
export function parseClientJson(text: string, maxLength?: number): unknown {
  const refusal = refusalOfJsonSize(text, maxLength);
  if (refusal !== undefined) throw new JsonLimitExceeded(refusal);
  return JSON.parse(text);
}

/** Describes the limit that the text exceeds, if any. The text need not be valid JSON. */
export function refusalOfJsonSize(text: string, maxLength?: number): string | undefined {
  const [lengthMax, partsMax] = maxLength === undefined ? [JSON_LENGTH_MAX, JSON_PARTS_MAX] : [maxLength, Infinity];
  if (text.length > lengthMax) return `it has ${text.length} characters, and the maximum is ${lengthMax}`;
  let depth = 0, parts = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i++) {
    const character = text[i];
    if (isInString) {
      if (character === "\\") i++;
      else if (character === '"') isInString = false;
    } else if (character === '"') isInString = true;
    else if (character === "]" || character === "}") depth--;
    else if ((character === "[" || character === "{" || character === ":") && ++parts > partsMax) {
      return `it has more than the maximum of ${partsMax} arrays, objects and members`;
    } else if ((character === "[" || character === "{") && ++depth > JSON_DEPTH_MAX) {
      return `it is nested deeper than the maximum of ${JSON_DEPTH_MAX} levels`;
    }
  }
  return undefined;
}
