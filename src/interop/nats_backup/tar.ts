/**
 * The part of the tar format that backups use: regular files, and PAX headers for long names.
 * `modern-tar` is not used, because it reads ahead. Reading a chunk of a restore acknowledges the previous one, and the
 * client learns of an error only from the reply to a chunk that is not yet acknowledged.
 */
import { latin1 } from "../../protocol/bytes/bytes.ts";
import { type ArchiveInput, BadArchive } from "./archive_input.ts";

const BLOCK = 512;
const NAME_SIZE = 100;
const PAX_MAX = 64 * 1024;
/** The offsets of a header's fields. */
const Field = { mode: 100, size: 124, time: 136, checksum: 148, type: 156, magic: 257, prefix: 345 } as const;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const TAR_END: Uint8Array = new Uint8Array(2 * BLOCK);

/** Returns the pieces of one file in the archive. */
export function tarFile(name: string, content: Uint8Array): Uint8Array[] {
  const entry = (name: string, type: string, content: Uint8Array) => [
    headerOf(name, type, content.length),
    content,
    new Uint8Array(paddingOf(content.length)),
  ];
  if (name.length <= NAME_SIZE && /^[ -~]*$/.test(name)) return entry(name, "0", content);
  // A PAX record begins with its own length.
  const record = ` path=${name}\n`;
  const rest = encoder.encode(record).length;
  const length = rest + String(rest + String(rest).length).length;
  return [...entry("pax", "x", encoder.encode(length + record)), ...entry("file", "0", content)];
}

function paddingOf(size: number): number {
  return (BLOCK - size % BLOCK) % BLOCK;
}

function headerOf(name: string, type: string, size: number): Uint8Array {
  const header = new Uint8Array(BLOCK);
  const put = (at: number, text: string) => header.set(encoder.encode(text), at);
  const octal = (value: number, digits: number) => `${value.toString(8).padStart(digits, "0")}\0`;
  put(0, name);
  put(Field.mode, octal(0o600, 7) + octal(0, 7) + octal(0, 7));
  put(Field.size, octal(size, 11));
  put(Field.time, octal(0, 11));
  put(Field.type, type);
  put(Field.magic, "ustar\x0000");
  put(Field.checksum, `${octal(checksumOf(header), 6)} `);
  return header;
}

/** The checksum field itself counts as spaces. */
function checksumOf(header: Uint8Array): number {
  return header.reduce((sum, byte, i) => sum + (i >= Field.checksum && i < Field.type ? 0x20 : byte), 0);
}

export interface TarEntry {
  readonly name: string;
  readonly size: number;
  /** Returns the content, which is valid until the next entry is requested. An entry that is not read is skipped. */
  read(): Promise<Uint8Array>;
  /** Returns up to `length` bytes from `offset` on. It discards the content before `offset`, and invalidates earlier parts. */
  part(offset: number, length: number): Promise<Uint8Array>;
}

/** Yields the regular files up to the archive's end marker. Rejects with BadArchive. */
export async function* tarEntries(input: ArchiveInput): AsyncGenerator<TarEntry> {
  for (let path: string | undefined;;) {
    const header = await input.read(BLOCK);
    if (header.every((byte) => byte === 0)) return;
    const text = (at: number, size: number) => decoder.decode(header.subarray(at, at + size)).split("\0")[0]!;
    const size = parseInt(text(Field.size, 12), 8);
    if (parseInt(text(Field.checksum, 8), 8) !== checksumOf(header) || !(size >= 0)) {
      throw new BadArchive("the archive is no backup of a stream: a tar header is invalid");
    }
    const type = text(Field.type, 1);
    const prefix = text(Field.prefix, 155);
    const name = path ?? (prefix === "" ? "" : `${prefix}/`) + text(0, NAME_SIZE);
    let unread = size;
    const part = async (offset: number, length: number) => {
      await input.skip(offset - (size - unread));
      unread = size - offset;
      const wanted = Math.min(length, unread);
      await input.fill(wanted);
      if (input.available < wanted) throw new BadArchive("the archive is incomplete");
      return input.peek().subarray(0, wanted);
    };
    const read = () => part(0, size);
    path = undefined;
    if (type === "x" && size <= PAX_MAX) path = pathIn(await read());
    else if (type === "0" || type === "") yield { name, size, read, part };
    else if (type !== "5") throw new BadArchive(`${JSON.stringify(name)} in the archive is not a regular file`);
    await input.skip(unread + paddingOf(size));
  }
}

/** PAX records have the form `<length> <key>=<value>\n`. */
function pathIn(records: Uint8Array): string | undefined {
  for (let at = 0; at < records.length;) {
    const length = parseInt(latin1(records, at, Math.min(records.length, at + 8)), 10);
    if (!(length > 0)) throw new BadArchive("a PAX header in the archive is invalid");
    const path = /^\d+ path=(.*)\n$/s.exec(decoder.decode(records.subarray(at, at += length)))?.[1];
    if (path !== undefined) return path;
  }
  return undefined;
}
