/** The layout of `<store_dir>/jetstream`. Every function throws FileFailed. */
import { createHash } from "node:crypto";
import { directoryFolder } from "../nats_store/mod.ts";
import type { Files } from "../../ports/files.ts";
import { fileSize } from "../../ports/whole_file.ts";

export interface StreamPlace {
  readonly account: string;
  readonly name: string;
  readonly path: string;
}

/** Lists the streams. A folder whose name begins with a dot is being deleted, and so is one without any stream file. */
export function listStreams(files: Files, root: string): StreamPlace[] {
  const namesIn = (path: string) =>
    !files.exists(path)
      ? []
      : files.list(path).filter(({ name, isFile }) => !isFile && !name.startsWith(".")).map(({ name }) => name);
  return namesIn(root)
    // `lost+found` is unreadable, and no account.
    .filter((account) => account !== "lost+found")
    .flatMap((account) =>
      namesIn(`${root}/${account}/streams`).map((name) => ({
        account,
        name,
        path: `${root}/${account}/streams/${name}`,
      }))
    )
    .filter(({ path }) => files.exists(`${path}/meta.inf`) || blocksOf(files, path).length > 0);
}

/** Returns how many servers the cluster had that wrote this directory; 0 for a standalone server. */
export function clusterSizeOf(files: Files, root: string): number {
  for (const { name, isFile } of files.exists(root) ? files.list(root) : []) {
    // The peers of the meta group, in the system account. The file begins with their number.
    const path = `${name}/_js_/_meta_/peers.idx`;
    const peers = isFile || !files.exists(`${root}/${path}`) ? undefined : directoryFolder(files, root).read(path);
    if (peers !== undefined && peers.length >= 4) {
      return new DataView(peers.buffer, peers.byteOffset).getUint32(0, true);
    }
  }
  return 0;
}

/** Returns a digest that changes when a stream is added or written to. It reads no file. */
export function fingerprintOf(files: Files, root: string): string {
  const hash = createHash("sha256");
  for (const { account, name, path } of listStreams(files, root)) {
    const newest = blocksOf(files, path).reduce((a, b) => Math.max(a, b), -1);
    hash.update(
      JSON.stringify([account, name, newest, newest < 0 ? 0 : fileSize(files, `${path}/msgs/${newest}.blk`)]),
    );
  }
  return hash.digest("hex").slice(0, 16);
}

/** Returns the size of a stream's blocks on the disk. */
export function storedBytesOf(files: Files, path: string): number {
  return blocksOf(files, path).reduce((sum, number) => sum + fileSize(files, `${path}/msgs/${number}.blk`), 0);
}

function blocksOf(files: Files, path: string): number[] {
  return directoryFolder(files, path).list("msgs").filter((name) => /^(0|[1-9]\d*)\.blk$/.test(name))
    .map((name) => parseInt(name, 10));
}
