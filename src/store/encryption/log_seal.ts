/** Encrypts the Raft log and snapshots. Their key is derived for the empty name, which no channel has. */
import type { Seal } from "../../ports/seal.ts";
import { cipherOf, type EncryptionOptions, keysOf, requireKey } from "./encrypted_store.ts";
import { AES, masterKey, type MasterKeys, Sealer, sealerWithRandomNonce } from "./sealer.ts";

/** Returns a seal and leaves the key intact. Throws StoreFailed `refused` for a missing key or an unknown cipher. */
export function logSeal(options: EncryptionOptions): Seal {
  requireKey(options);
  const sealer = sealerWithRandomNonce(keysOf(options), "", cipherOf(options), options.random);
  return {
    seal: (bytes) => sealer.sealed(bytes),
    open: (sealed) => sealer.open(sealed, 0, sealed.length),
    sealInSteps: (bytes, step) => sealer.sealInSteps(bytes, step),
    openInSteps: (sealed, step) => sealer.openInSteps(sealed, step),
    openGo: openerOfGoLog(keysOf(options)),
  };
}

/**
 * Decrypts the Raft log of a Go node, which uses the master key itself. The returned function throws for a wrong key.
 */
export function goLogOpener(key: Uint8Array): (sealed: Uint8Array) => Uint8Array {
  return openerOfGoLog({ current: masterKey(key) });
}

function openerOfGoLog(keys: MasterKeys): (sealed: Uint8Array) => Uint8Array {
  const opener = new Sealer(keys, undefined, AES, new Uint8Array(4), 0);
  return (sealed) => opener.open(sealed, 0, sealed.length);
}
