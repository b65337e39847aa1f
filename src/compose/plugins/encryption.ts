/** Options → encryption at rest. */
import type { Options } from "../../config/mod.ts";
import type { MetadataDecryptor } from "../../protocol/messages/sealed_metadata.ts";
import { fnv1a } from "../../protocol/bytes/text.ts";
import { encrypted, type EncryptionOptions, logSeal, metadataDecryptor } from "../../store/encryption/mod.ts";
import type { EncryptionPlugin, System } from "../registry.ts";

export const encryption: EncryptionPlugin = {
  wrap(store, options, system) {
    const settings = settingsOf(options, system);
    options.streaming.erasedKeyChecksum ??= fnv1a(options.streaming.encryptionKey ?? "");
    options.streaming.encryptionKey = null;
    return encrypted(store, settings);
  },
  logSeal: (options, system) => logSeal(settingsOf(options, system)),
};

/** Decrypts channel metadata records. Must be called before `wrap`, which erases the key. */
export function metadataDecryptorOf(options: Options, system: System): MetadataDecryptor {
  return metadataDecryptor(settingsOf(options, system));
}

function settingsOf({ streaming, nats }: Options, { random }: System): EncryptionOptions {
  const bytesOf = (key: string | null | undefined) => new TextEncoder().encode(key ?? "");
  return {
    key: bytesOf(streaming.encryptionKey),
    previousKey: bytesOf(nats.jetstreamPreviousKey),
    cipher: streaming.encryptionCipher,
    random,
  };
}
