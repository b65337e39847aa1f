/** Databases that the Go server wrote, and the state that it recovers from them. */
import type { ConfiguredLimits, StoreLimits } from "../../../src/store/mod.ts";
import type { DatabaseKind } from "../processes/database_servers.ts";
import { foldersIn, unpacked } from "../archives.ts";

const root = unpacked("sql");

export interface SqlFixture {
  readonly fixture: string;
  readonly cases: readonly SqlFixtureCase[];
}

/** One way of opening a fixture. */
export interface SqlFixtureCase {
  readonly name: string;
  readonly limits?: CaseLimits & { readonly channels?: Readonly<Record<string, CaseLimits>> };
  readonly options?: {
    readonly no_caching?: boolean;
    readonly encryption_cipher?: string;
    readonly encryption_key?: string;
  };
  readonly state: {
    readonly cluster_id: string;
    readonly clients: readonly Readonly<Record<string, string | number>>[];
    readonly channels: Readonly<Record<string, SqlFixtureChannel>>;
  };
}

interface CaseLimits {
  readonly max_msgs?: number;
  readonly max_bytes?: number;
  readonly max_age?: string;
}

export interface SqlFixtureChannel {
  readonly first: number;
  readonly last: number;
  readonly count: number;
  readonly bytes: number;
  readonly messages_sha256: string;
  readonly subscriptions: readonly (Readonly<Record<string, unknown>> & { readonly id: number })[];
}

export function sqlFixtureNames(kind: DatabaseKind): string[] {
  return foldersIn(new URL(`${kind}/`, root));
}

export function readSqlFixture(kind: DatabaseKind, name: string): SqlFixture {
  return JSON.parse(Deno.readTextFileSync(new URL(`${kind}/${name}/expected.json`, root)));
}

/** The statements that make the database. */
export function dumpOf(kind: DatabaseKind, name: string): string {
  return Deno.readTextFileSync(new URL(`${kind}/${name}/dump.sql`, root));
}

/** The limits of a case in the store's form. */
export function sqlLimitsOf({ limits = {} }: SqlFixtureCase): StoreLimits {
  const channels = Object.entries(limits.channels ?? {}).map(([name, own]): [string, ConfiguredLimits] => [name, {
    maxMessages: own.max_msgs ?? 0,
    maxBytes: own.max_bytes ?? 0,
    maxAge: BigInt(parseInt(own.max_age ?? "0")) * 1_000_000_000n,
  }]);
  const { max_msgs: maxMessages = 1_000_000, max_bytes: maxBytes = 1_024_000_000 } = limits;
  return {
    maxChannels: 0,
    global: { maxSubscriptions: 0, maxMessages, maxBytes, maxAge: 0n, maxInactivity: 0n },
    channels: new Map(channels),
  };
}
