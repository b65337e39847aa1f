/** The retained message in which an edge host reports itself to its hub. `docs/fleet.md` specifies the format. */
import { parseClientJson } from "../json/client_json.ts";
import { Fields } from "../json/unchecked_fields.ts";
import type { Millis } from "../units.ts";

/** A reader accepts every later version, which only adds fields. */
const VERSION = 1;
/** A connected host repeats its status after this time. After three times as long, it counts as offline. */
export const STATUS_INTERVAL: Millis = 15 * 60_000;
/** A host is behind if its oldest message has waited for this long. */
export const BEHIND_SECONDS = 300;
export const STATUS_BYTES_MAX = 16 * 1024;
const FINDINGS_MAX = 5;
const NAME_MAX = 80, TEXT_MAX = 240;

export interface HostFinding {
  readonly code: string;
  readonly about: string;
  readonly cause: string;
}

export interface HostStatus {
  readonly online: boolean;
  readonly release: string;
  /** The will has none of the following. */
  readonly uptime_seconds?: number;
  readonly backlog?: number;
  readonly oldest_seconds?: number;
  readonly disk_free?: number;
  readonly disk_size?: number;
  readonly memory?: number;
  readonly memory_limit?: number;
  readonly devices?: number;
  /** The number of its errors and warnings, of which `findings` has the first. */
  readonly problems?: number;
  readonly findings: readonly HostFinding[];
}

const FIGURES = [
  "uptime_seconds",
  "backlog",
  "oldest_seconds",
  "disk_free",
  "disk_size",
  "memory",
  "memory_limit",
  "devices",
  "problems",
] as const;

export function encodeStatus(status: HostStatus): Uint8Array {
  const findings = status.findings.slice(0, FINDINGS_MAX).map(bounded);
  return new TextEncoder().encode(JSON.stringify({ version: VERSION, ...status, findings }));
}

/** The payload is a stranger's, so every field is bounded. Returns `undefined` if it is no status. */
export function decodeStatus(payload: Uint8Array): HostStatus | undefined {
  const value = payload.length > STATUS_BYTES_MAX ? undefined : parsed(payload);
  const given = (key: string): unknown =>
    Object.hasOwn(Object(value), key) ? Reflect.get(Object(value), key) : undefined;
  const [version, online, findings] = [given("version"), given("online"), given("findings")];
  if (typeof version !== "number" || version < VERSION || typeof online !== "boolean") return undefined;
  const figures = FIGURES.map((key) => [key, given(key)] as const)
    .filter(([, figure]) => Number.isSafeInteger(figure) && Number(figure) >= 0);
  return {
    online,
    release: cut(new Fields(value).text("release"), NAME_MAX),
    ...Object.fromEntries(figures),
    findings: (Array.isArray(findings) ? findings : []).slice(0, FINDINGS_MAX).map((each) => {
      const fields = new Fields(each);
      return bounded({ code: fields.text("code"), about: fields.text("about"), cause: fields.text("cause") });
    }),
  };
}

export function isBehind({ oldest_seconds: oldest = 0 }: HostStatus): boolean {
  return oldest >= BEHIND_SECONDS;
}

/** A code becomes the value of a label, and a part of sentences. */
function bounded({ code, about, cause }: HostFinding): HostFinding {
  return {
    code: /^[a-z_]{1,32}$/.test(code) ? code : "other",
    about: cut(about, NAME_MAX),
    cause: cut(cause, TEXT_MAX),
  };
}

/** A slice would keep the whole text in memory. */
function cut(text: string, length: number): string {
  return text.length <= length ? text : [...text.slice(0, length - 1).toWellFormed(), "…"].join("");
}

function parsed(payload: Uint8Array): unknown {
  try {
    return parseClientJson(new TextDecoder().decode(payload));
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
