/** Reads the JSON in a peer's INFO and CONNECT. A missing or mistyped field counts as empty. */
import { parseClientJson } from "../../../protocol/json/client_json.ts";

const decoder = new TextDecoder();

export type JsonFields = Readonly<Record<string, unknown>>;

/** Returns `undefined` if the bytes are not a JSON object. */
export function readFields(json: Uint8Array): JsonFields | undefined {
  try {
    const value: unknown = parseClientJson(decoder.decode(json));
    return typeof value === "object" && value !== null && !Array.isArray(value) ? value as JsonFields : undefined;
  } catch {
    return undefined;
  }
}

export function texts(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === "string") : [];
}

export function text(value: unknown): string {
  return typeof value === "string" ? value : "";
}
