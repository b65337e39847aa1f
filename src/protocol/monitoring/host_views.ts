/** An edge host, as `fleet ls` and the status page report it. */
import { byBytes } from "../bytes/text.ts";
import type { Millis } from "../units.ts";
import { type HostStatus, isBehind } from "./host_status.ts";

export interface HostView extends Omit<HostStatus, "online"> {
  readonly name: string;
  /** `unreadable`: its retained message is no status. */
  readonly state: "ok" | "problem" | "behind" | "offline" | "unreadable";
  /** The age of its last status. For an offline host that is the time since it left. */
  readonly age_seconds: number;
}

interface Host {
  readonly name: string;
  readonly status: HostStatus | undefined;
  readonly age: Millis;
  readonly offlineFor: Millis | undefined;
}

export function hostView({ name, status, age, offlineFor }: Host): HostView {
  const common = { name, age_seconds: Math.floor(age / 1_000) };
  if (status === undefined) return { ...common, state: "unreadable", release: "", findings: [] };
  if (offlineFor !== undefined) return { ...common, state: "offline", release: status.release, findings: [] };
  const { online: _, ...facts } = status;
  return { ...facts, ...common, state: status.findings.length > 0 ? "problem" : isBehind(status) ? "behind" : "ok" };
}

/** Sorts `gw2` before `gw10`. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  const padded = (name: string) => name.replace(/\d+/g, (digits) => digits.padStart(12, "0"));
  return byBytes(padded(a.name), padded(b.name)) || byBytes(a.name, b.name);
}
