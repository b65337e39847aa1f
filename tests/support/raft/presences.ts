/** Presences and surveys, for tests of the components that react to them. */
import type { Clock } from "../../../src/ports/clock.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { type Discovery, Presence } from "../../../src/raft/members/discovery.ts";

/** The process of node `nodeId`. Its incarnation and its boot id derive from that. */
export function presence(nodeId: string, fields: Partial<Presence> = {}): Presence {
  return { ...Presence.decode(new Uint8Array(0)), nodeId, incarnation: `${nodeId}0`, boot: `${nodeId}!`, ...fields };
}

/** A survey finds `present`, at once if that is enough and otherwise after its duration. */
export function scriptedDiscovery(clock: Clock, present: Presence[] = [], self = presence("a")) {
  const discovery = {
    self,
    present,
    /** The time and the duration of each survey. */
    surveys: [] as [Millis, Millis][],
    told: 0,
    tell: () => void discovery.told++,
    async survey(duration: Millis, enough?: (found: ReadonlyMap<string, Presence>) => boolean) {
      discovery.surveys.push([clock.now(), duration]);
      const found = () => new Map(discovery.present.map((one) => [one.boot, one]));
      if (enough?.(found()) !== true) await new Promise<void>((end) => clock.wakeAt(clock.now() + duration, end));
      return found();
    },
  };
  return discovery as typeof discovery & Discovery;
}
