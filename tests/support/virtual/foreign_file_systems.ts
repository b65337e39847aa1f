/** Disks in memory that treat names as the file systems of other platforms do. */
import { type DirectoryEntry, FileFailed, type OpenFile, type OpenOptions } from "../../../src/ports/files.ts";
import { isEntryName } from "../../../src/system/files/files.ts";
import { MemoryFiles } from "./memory_files.ts";

export interface NameRules {
  readonly system: string;
  /** Names with the same result are one entry. */
  readonly fold: (name: string) => string;
  /** Returns the name under which a new entry is listed. */
  readonly listed?: (name: string) => string;
  readonly refused?: RegExp;
}

const withoutCaseAndForm = (name: string) => name.normalize("NFD").toLowerCase();

export const FILE_SYSTEMS = {
  ext4: { system: "linux", fold: (name) => name },
  NTFS: {
    system: "windows",
    fold: (name) => name.toUpperCase(),
    listed: (name) => name.replace(/[. ]+$/, ""),
    refused: /[:*?"<>|\p{Cc}]|^(con|nul|aux|com1)(\.|$)/iu,
  },
  APFS: { system: "darwin", fold: withoutCaseAndForm },
  "HFS+": { system: "darwin", fold: withoutCaseAndForm, listed: (name) => name.normalize("NFD") },
  "SMB on Linux": { system: "linux", fold: (name) => name.toUpperCase(), refused: /[\\:*?"<>|\p{Cc}]/u },
} as const satisfies Record<string, NameRules>;

export class ForeignFiles extends MemoryFiles {
  readonly #rules: NameRules;

  constructor(rules: NameRules) {
    super();
    this.#rules = rules;
  }

  acceptsName(name: string): boolean {
    return isEntryName(name, this.#rules.system);
  }

  override open(path: string, options: OpenOptions): OpenFile {
    return super.open(this.#resolve(path), options);
  }

  override list(path: string): DirectoryEntry[] {
    return super.list(this.#resolve(path));
  }

  override exists(path: string): boolean {
    return super.exists(this.#resolve(path));
  }

  override makeDirectory(path: string): void {
    const isRefused = (name: string) => this.#rules.refused?.test(name) || new TextEncoder().encode(name).length > 255;
    if (this.#namesOf(path).some(isRefused)) throw new FileFailed("other", path, `cannot make ${path}: invalid name`);
    super.makeDirectory(this.#resolve(path));
  }

  override remove(path: string): void {
    super.remove(this.#resolve(path));
  }

  override removeTree(path: string): void {
    super.removeTree(this.#resolve(path));
  }

  override rename(from: string, to: string): void {
    super.rename(this.#resolve(from), this.#resolve(to));
  }

  override syncDirectory(path: string): void {
    super.syncDirectory(this.#resolve(path));
  }

  override syncDirectoryBeside(path: string): Promise<void> {
    return super.syncDirectoryBeside(this.#resolve(path));
  }

  #namesOf(path: string): string[] {
    return path.split(this.#rules.system === "windows" ? /[/\\]/ : "/").filter((name) => name !== "");
  }

  /** Spells each component as its directory lists it. */
  #resolve(path: string): string {
    const { fold, listed = (name: string) => name } = this.#rules;
    return this.#namesOf(path).map(listed).reduce((parent, name) => {
      if (super.exists(`${parent}/${name}`) || !super.exists(parent)) return `${parent}/${name}`;
      return `${parent}/${super.list(parent).find((entry) => fold(entry.name) === fold(name))?.name ?? name}`;
    }, "");
  }
}
