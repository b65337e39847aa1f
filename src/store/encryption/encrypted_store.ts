/** Wraps any store, and encrypts messages, summaries and channel metadata records on their way into it. */
import type { Random } from "../../ports/random.ts";
import {
  type ChannelStore,
  type RecoveredChannel,
  type RecoveredState,
  type Store,
  StoreFailed,
} from "../../ports/store.ts";
import type { StoreSurvey } from "../../ports/store_survey.ts";
import type { MetadataDecryptor } from "../../protocol/messages/sealed_metadata.ts";
import { EncryptedLog } from "./encrypted_log.ts";
import { MetadataCipher } from "./encrypted_metadata.ts";
import { type KeyedChannel, recordPreviousKey, requireEarlierKeys, withoutKeyRecords } from "./key_change.ts";
import { MessageCipher } from "./message_cipher.ts";
import { AES, CHACHA, type Cipher, masterKey, type MasterKeys } from "./sealer.ts";
import { WrappedStore } from "../wrapped_store.ts";

export interface EncryptionOptions {
  /** Overwritten with zeros when it is no longer needed. */
  readonly key: Uint8Array;
  /** Opens what was sealed before a change of the key. Overwritten like `key`. */
  readonly previousKey?: Uint8Array | undefined;
  /** `AES` or `CHACHA`, case-insensitive. If empty, the CPU architecture decides. */
  readonly cipher: string;
  /** The CPU architecture, e.g. `x86_64`. Only used when `cipher` is empty. */
  readonly architecture?: string;
  readonly random: Random;
}

/** Recovery rejects the key after this many encrypted messages failed to decrypt. */
const MAX_KEY_TRIES = 16;

/** Wraps `inner`. Throws StoreFailed `refused` for a missing key or an unknown cipher. */
export function encrypted(inner: Store, options: EncryptionOptions): Store {
  requireKey(options);
  const cipher = cipherOf(options);
  const keys = keysOf(options);
  options.key.fill(0);
  options.previousKey?.fill(0);
  return new EncryptedStore(inner, keys, cipher, options.random);
}

/**
 * Returns what the inner store needs to read a stream's limits during recovery, before the wrapper sees the records.
 * Leaves the key intact. Throws as {@link encrypted}.
 */
export function metadataDecryptor(options: EncryptionOptions): MetadataDecryptor {
  requireKey(options);
  const cipher = new MetadataCipher(keysOf(options), cipherOf(options), options.random);
  return (metadata) => cipher.open(metadata);
}

/** An empty previous key, or one that equals the key, is left out. */
export function keysOf({ key, previousKey = new Uint8Array(0) }: EncryptionOptions): MasterKeys {
  const [current, previous] = [masterKey(key), masterKey(previousKey)];
  return previousKey.length === 0 || previous.equals(current) ? { current } : { current, previous };
}

/** Throws StoreFailed `refused` when there is no key. */
export function requireKey({ key }: EncryptionOptions): void {
  if (key.length === 0) throw new StoreFailed("refused", "encryption key required");
}

/** Returns the configured cipher. Throws StoreFailed `refused` for an unknown name. */
export function cipherOf({ cipher, architecture = "x86_64" }: EncryptionOptions): Cipher {
  switch (cipher.toUpperCase()) {
    case "":
      return architecture === "x86_64" || architecture === "x64" ? AES : CHACHA;
    case "AES":
      return AES;
    case "CHACHA":
      return CHACHA;
    default:
      throw new StoreFailed("refused", "encryption cipher not supported");
  }
}

class EncryptedStore extends WrappedStore {
  readonly #keys: MasterKeys;
  readonly #cipher: Cipher;
  readonly #random: Random;
  readonly #metadata: MetadataCipher;
  readonly readOwner?: () => string;
  readonly writeOwner?: (text: string) => void;

  constructor(inner: Store, keys: MasterKeys, cipher: Cipher, random: Random) {
    super(inner);
    this.#keys = keys;
    this.#cipher = cipher;
    this.#random = random;
    this.#metadata = new MetadataCipher(keys, cipher, random);
    if (inner.readOwner !== undefined) this.readOwner = () => inner.readOwner!();
    if (inner.writeOwner !== undefined) this.writeOwner = (text) => inner.writeOwner!(text);
  }

  async survey(): Promise<StoreSurvey | undefined> {
    const survey = await this.inner.survey?.();
    return survey && {
      ...survey,
      read: (channel, digest) => survey.read(channel, (key, text) => digest(...this.#metadata.openRecord(key, text))),
    };
  }

  /** Throws StoreFailed `corrupt` if the key does not decrypt the stored data. */
  async recover(): Promise<RecoveredState | undefined> {
    const state = await this.inner.recover();
    if (state === undefined) return undefined;
    const channels = new Map<string, RecoveredChannel>();
    const keyed: KeyedChannel[] = [];
    for (const [name, channel] of state.channels) {
      const store = this.wrap(channel.store);
      const records = this.#metadata.open(channel.notes ?? new Map());
      channels.set(name, { ...channel, ...(channel.notes && { notes: withoutKeyRecords(records) }), store });
      keyed.push({ name, messages: store.messages, log: store.notes, records });
    }
    for (const channel of keyed) requireEarlierKeys(channel, this.#keys);
    await checkKey(keyed);
    for (const channel of state.channels.values()) await this.#migrateMetadata(channel);
    const { previous } = this.#keys;
    if (previous !== undefined) { for (const channel of keyed) await recordPreviousKey(channel, previous); }
    return { ...state, channels };
  }

  /** Encrypts the records of earlier releases and keys again, so that each record has one stored key from then on. */
  async #migrateMetadata({ store: { notes: log }, notes: metadata }: RecoveredChannel): Promise<void> {
    if (log === undefined || metadata === undefined) return;
    try {
      if (this.#metadata.migrate(metadata, log)) await log.flush();
    } catch (error) {
      // The log keeps the changes and writes them once there is free space.
      if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
    }
  }

  protected wrap(channel: ChannelStore): ChannelStore & { readonly messages: EncryptedLog } {
    const { name, messages: inner, notes: metadata } = channel;
    const cipher = new MessageCipher(name, this.#keys, this.#cipher, this.#random, inner.last + 1);
    const messages = new EncryptedLog(name, inner, cipher);
    return { ...channel, messages, ...(metadata === undefined ? {} : { notes: this.#metadata.wrap(metadata) }) };
  }
}

/** Tries the newest and the oldest message of each channel. One that opens proves the key right. */
async function checkKey(channels: readonly KeyedChannel[]): Promise<void> {
  let refusal: string | undefined;
  let tries = 0;
  for (const { name, messages } of channels) {
    if (messages.count === 0) continue;
    for (const sequence of [messages.last, messages.first]) {
      const tried = await messages.tryKey(sequence);
      if (tried === "opened") return;
      if (tried === "plain" || tried === "unreadable") continue;
      refusal ??= `channel "${name}", message ${sequence}: ${tried.message}`;
      if (++tries === MAX_KEY_TRIES) break;
    }
    if (tries === MAX_KEY_TRIES) break;
  }
  if (refusal !== undefined) {
    throw new StoreFailed("corrupt", `the encryption key is not the one that this store was written with (${refusal})`);
  }
}
