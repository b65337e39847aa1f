/**
 * The keys that authenticate a link. Each process generates a key pair at its start and offers the public key over
 * NATS. Holding the private key proves that a peer is the process that made the offer.
 */
import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  type KeyObject,
  timingSafeEqual,
} from "node:crypto";
import type { Random } from "../../ports/random.ts";

export const NONCE_BYTES = 16;
export const PROOF_BYTES = 16;

/** The DER prefix of a 32-byte X25519 key. */
const PRIVATE_HEAD = Uint8Array.from([0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x6e, 4, 0x22, 4, 0x20]);
const PUBLIC_HEAD = Uint8Array.from([0x30, 0x2a, 0x30, 5, 6, 3, 0x2b, 0x65, 0x6e, 3, 0x21, 0]);

/** This process's key. */
export class LinkKey {
  readonly offered: Uint8Array;
  readonly #key: KeyObject;

  constructor(random: Random) {
    const drawn = new Uint8Array(32);
    random.fill(drawn);
    this.#key = createPrivateKey({ key: inDer(PRIVATE_HEAD, drawn), format: "der", type: "pkcs8" });
    const offered = createPublicKey(this.#key).export({ format: "der", type: "spki" });
    this.offered = new Uint8Array(offered).slice(PUBLIC_HEAD.length);
  }

  /** Returns the secret shared with the process that offered `key`. */
  agree(key: Uint8Array): Uint8Array {
    const publicKey = createPublicKey({ key: inDer(PUBLIC_HEAD, key), format: "der", type: "spki" });
    return new Uint8Array(diffieHellman({ privateKey: this.#key, publicKey }));
  }
}

function inDer(head: Uint8Array, key: Uint8Array): Buffer {
  return Buffer.concat([head, key]);
}

/** The values that both ends of a link must agree on. */
export interface LinkTerms {
  readonly sharedKey: Uint8Array;
  readonly clusterId: string;
  readonly identity: string;
  /** Boot ids. */
  readonly dialler: string;
  readonly listener: string;
  /** The cluster secret that the operator configured, or empty. */
  readonly secret: string;
}

/** The secret of one direction between two processes. */
export class LinkSecret {
  readonly #key: Uint8Array;

  constructor({ sharedKey, clusterId, identity, dialler, listener, secret }: LinkTerms) {
    const terms = JSON.stringify(["nats-streaming link", clusterId, identity, dialler, listener, secret]);
    this.#key = createHmac("sha256", sharedKey).update(terms).digest();
  }

  /** Returns a proof that its creator has the secret and has seen the nonces. */
  proof(step: "hello" | "welcome" | "go", ...nonces: readonly Uint8Array[]): Uint8Array {
    return this.#derive(step, nonces).subarray(0, PROOF_BYTES);
  }

  isProof(shown: Uint8Array, step: "hello" | "welcome" | "go", ...nonces: readonly Uint8Array[]): boolean {
    return shown.length === PROOF_BYTES && timingSafeEqual(shown, this.proof(step, ...nonces));
  }

  /** Returns the encryption key of one connection. */
  sealingKey(...nonces: readonly Uint8Array[]): Uint8Array {
    return this.#derive("seal", nonces);
  }

  #derive(purpose: string, nonces: readonly Uint8Array[]): Uint8Array {
    const mac = createHmac("sha256", this.#key).update(purpose);
    for (const nonce of nonces) mac.update(nonce);
    return new Uint8Array(mac.digest());
  }
}
