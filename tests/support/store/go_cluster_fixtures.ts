/** Data directories of whole clusters that the Go server wrote, and the state that it recovers from them. */
import { createHash } from "node:crypto";
import { type Channel, groupLastSent, type State, subscriptionsOf } from "../../../src/interop/go_cluster/mod.ts";
import { inspectMessages } from "./store_inspection.ts";
import { AES, masterKey, Sealer } from "../../../src/store/encryption/sealer.ts";
import { systemFiles } from "../../../src/system/mod.ts";
import { MemoryFiles } from "../virtual/memory_files.ts";
import { writeFile } from "./store_fixtures.ts";
import { foldersIn, unpacked } from "../archives.ts";

const root = unpacked("go_cluster");

export interface GoSubscription {
  readonly id: number;
  readonly kind: string;
  readonly client_id: string;
  readonly queue_group?: string;
  readonly durable_name?: string;
  readonly inbox: string;
  readonly ack_inbox: string;
  readonly max_in_flight: number;
  readonly ack_wait_secs: number;
  readonly is_durable: boolean;
  readonly offline: boolean;
  readonly last_sent: number;
  readonly group_last_sent?: number;
  readonly pending: readonly number[];
}

export interface GoMessages {
  readonly first: number;
  readonly last: number;
  readonly count: number;
  readonly messages_sha256: string;
}

export interface GoChannel extends GoMessages {
  readonly channel_id: number;
  readonly next_sub_id: number;
  readonly last_timestamp?: string;
  readonly subscriptions?: readonly GoSubscription[];
}

export interface GoNodeFixture {
  readonly node_id: string;
  readonly store_dir: string;
  readonly raft_dir: string;
  readonly raft: {
    readonly last_index: number;
    readonly last_term: number;
    readonly current_term: number;
    readonly channel_ids?: Readonly<Record<string, number>>;
  };
  readonly store_before_start: Readonly<Record<string, GoMessages>>;
}

export interface GoFixture {
  readonly cluster_id: string;
  readonly server_flags: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  readonly acked_up_to?: Readonly<Record<string, number>>;
  readonly recovered: {
    readonly channels: Readonly<Record<string, GoChannel>>;
    readonly clients: readonly {
      readonly id: string;
      readonly hb_inbox: string;
      readonly conn_id_b64: string;
      readonly protocol: number;
      readonly ping_interval: number;
      readonly ping_max_out: number;
    }[];
    readonly members: readonly string[];
  };
  readonly nodes: Readonly<Record<string, GoNodeFixture>>;
}

export function goClusterNames(): string[] {
  return foldersIn(root);
}

export function readGoCluster(name: string): GoFixture {
  const fixture = JSON.parse(Deno.readTextFileSync(new URL(`${name}/expected.json`, root))) as GoFixture;
  const nodes = Object.entries(fixture.nodes).map(([node, told]) => {
    const usual = { store_dir: `${node}/store`, raft_dir: `${node}/log/${fixture.cluster_id}` };
    return [node, { ...usual, ...told }];
  });
  return { ...fixture, nodes: Object.fromEntries(nodes) };
}

/** Yields every file of a fixture with its relative path. */
export function* filesOfGoCluster(name: string): Generator<readonly [string, Uint8Array]> {
  yield* filesBelow(new URL(`${name}/`, root), "");
}

function* filesBelow(folder: URL, prefix: string): Generator<readonly [string, Uint8Array]> {
  for (const { name, isDirectory } of Deno.readDirSync(folder)) {
    const at = new URL(encodeURIComponent(name) + (isDirectory ? "/" : ""), folder);
    if (isDirectory) yield* filesBelow(at, `${prefix}${name}/`);
    else if (name !== "expected.json") yield [prefix + name, Deno.readFileSync(at)];
  }
}

/** A fixture as `/data` on a disk in memory. */
export function goClusterInMemory(name: string, files = new MemoryFiles()): MemoryFiles {
  for (const [path, bytes] of filesOfGoCluster(name)) {
    files.makeDirectory(`/data/${path.slice(0, path.lastIndexOf("/"))}`);
    writeFile(files, `/data/${path}`, bytes);
  }
  return files;
}

/** A fixture as real files. */
export function copyGoClusterTo(name: string, directory: string): void {
  for (const [path, bytes] of filesOfGoCluster(name)) {
    const target = `${directory}/${path}`;
    Deno.mkdirSync(target.slice(0, target.lastIndexOf("/")), { recursive: true });
    Deno.writeFileSync(target, bytes);
  }
}

/** Clients in the fixtures' form. */
export function clientsAsTold({ clients }: State): GoFixture["recovered"]["clients"] {
  return [...clients.values()].sort((a, b) => a.id < b.id ? -1 : 1).map((client) => ({
    id: client.id,
    hb_inbox: client.heartbeatInbox,
    conn_id_b64: btoa(String.fromCharCode(...client.connId)),
    protocol: client.protocol,
    ping_interval: client.pingInterval,
    ping_max_out: client.pingMaxOut,
  }));
}

/** Subscriptions in the fixtures' form. */
export function subscriptionsAsTold(channel: Channel): GoSubscription[] {
  return subscriptionsOf(channel).map((each) => {
    const group = channel.groups.get(each.queueGroup);
    const kind = group === undefined
      ? each.isDurable ? "durable" : "plain"
      : each.isDurable
      ? "durable queue"
      : "queue";
    return {
      id: each.id,
      kind,
      client_id: each.clientId,
      ...(each.queueGroup === "" ? {} : { queue_group: each.queueGroup }),
      ...(each.durableName === "" ? {} : { durable_name: each.durableName }),
      inbox: each.inbox,
      ack_inbox: each.ackInbox,
      max_in_flight: each.maxInFlight,
      ack_wait_secs: each.ackWaitInSecs,
      is_durable: each.isDurable,
      offline: each.isClosed,
      last_sent: each.lastSent,
      ...(group === undefined ? {} : { group_last_sent: groupLastSent(group) }),
      pending: [...each.pending].sort((a, b) => a - b),
    };
  });
}

/**
 * Summarizes a channel's files from a sequence on, hashing messages as the fixtures do; zeros if there are none. The
 * files may still hold messages that limits have evicted.
 */
export function messagesIn(store: string, channel: string, from: number, key: string | undefined) {
  const files = systemFiles();
  const opener = key === undefined
    ? undefined
    : new Sealer({ current: masterKey(new TextEncoder().encode(key)) }, channel, AES, new Uint8Array(4), 0);
  const hash = createHash("sha256");
  let first = 0;
  let last = 0;
  let count = 0;
  const onCorruption = ({ file, problem }: { file: string; problem: string }) => {
    throw new Error(`${file}: ${problem}`);
  };
  inspectMessages({ files, directory: store, onCorruption }, channel, ({ sequence, timestamp, data }) => {
    if (sequence < from) return true;
    const payload = opener === undefined || data.length === 0 ? data : opener.open(data, 0, data.length);
    const head = new DataView(new ArrayBuffer(20));
    head.setBigUint64(0, BigInt(sequence), true);
    head.setBigInt64(8, timestamp, true);
    head.setUint32(16, payload.length, true);
    hash.update(new Uint8Array(head.buffer)).update(payload);
    if (count++ === 0) first = sequence;
    last = sequence;
    return true;
  });
  return { first, last, count, sha256: hash.digest("hex") };
}
