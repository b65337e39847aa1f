/** Options → encryption at rest. */
import type { Options } from "../../config/mod.ts";
import type { NoteOpener } from "../../protocol/sealed_notes.ts";
import { encrypted, type EncryptionOptions, logSeal, noteOpener } from "../../store/encryption/mod.ts";
import type { EncryptionPlugin, System } from "../registry.ts";

export const encryption: EncryptionPlugin = {
  wrap(store, options, system) {
    const settings = settingsOf(options, system);
    options.streaming.encryptionKey = null;
    return encrypted(store, settings);
  },
  logSeal: (options, system) => logSeal(settingsOf(options, system)),
};

/** Decrypts channel metadata records. Must be called before `wrap`, which erases the key. */
export function noteOpenerOf(options: Options, system: System): NoteOpener {
  return noteOpener(settingsOf(options, system));
}

function settingsOf({ streaming }: Options, { random }: System): EncryptionOptions {
  return { key: new TextEncoder().encode(streaming.encryptionKey ?? ""), cipher: streaming.encryptionCipher, random };
}
