/** Reads `meta.inf`, the configuration of a stream or a consumer. */
import { parseApiTime } from "../../protocol/jetstream/mod.ts";
import type { Nanos } from "../../protocol/units.ts";
import { CorruptFile } from "./fields.ts";

export interface Meta {
  /** With the field names of the JetStream API. It has not been validated. */
  readonly config: Readonly<Record<string, unknown>>;
  /** 0 if the file has no time. */
  readonly created: Nanos;
}

/** Takes the plain content. Throws CorruptFile. */
export function readMeta(content: Uint8Array): Meta {
  let parsed: unknown;
  try {
    parsed = JSON.parse(new TextDecoder().decode(content));
  } catch (cause) {
    throw new CorruptFile("it is not JSON", { cause });
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) {
    throw new CorruptFile("it is not a JSON object");
  }
  // A consumer's `Name` repeats the name of its folder.
  const { Created: time, Name: _, ...config } = parsed as Record<string, unknown>;
  const created = typeof time === "string" ? parseApiTime(time) ?? 0n : 0n;
  return { config, created: created > 0n ? created : 0n };
}
