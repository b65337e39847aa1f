/** Authenticates the connections of links, and encrypts them if either node requires it. */
import type { Connection, Network, TlsIdentity } from "../../ports/network.ts";
import type { Random } from "../../ports/random.ts";
import type { Handshake } from "./greeting.ts";
import { dialerHandshake, listenerHandshake, type Proved } from "./handshake.ts";
import type { LinkOffer } from "./link_offer.ts";
import { LinkKey, LinkSecret } from "./link_secret.ts";
import { RecordSeal } from "./record_seal.ts";
import { acceptWithTls, dialWithTls, type TlsTerms } from "./tls_handshake.ts";

export interface LinkGuardDependencies {
  readonly network: Network;
  readonly random: Random;
  readonly clusterId: string;
  readonly boot: string;
  /** The NATS connection is encrypted, so links must be too. */
  readonly encrypted: boolean;
  /** The cluster secret that the operator configured, or empty. */
  readonly secret: string;
  /** Returns the cluster identity. While it is empty, this node has no links. */
  identity(): string;
}

/** Another process, as it has announced itself over NATS. */
export interface Announced {
  readonly boot: string;
  readonly offer: LinkOffer;
}

export interface Authenticated {
  readonly connection: Connection;
  /** Absent if the link is not encrypted, or if the connection encrypts it. */
  readonly seal: RecordSeal | undefined;
}

export class LinkGuard {
  readonly #deps: LinkGuardDependencies;
  readonly #key: LinkKey;
  readonly #tls: TlsIdentity | undefined;

  constructor(deps: LinkGuardDependencies) {
    this.#deps = deps;
    this.#key = new LinkKey(deps.random);
    this.#tls = deps.network.newIdentity?.();
  }

  /** The fields of this node's offer that authenticate it. */
  get offered(): Pick<LinkOffer, "key" | "tlsKey" | "sealed"> {
    const { encrypted, secret } = this.#deps;
    return { key: this.#key.offered, tlsKey: this.#tls?.keyDigest ?? "", sealed: encrypted || secret !== "" };
  }

  /** Returns `undefined` if the peer fails to authenticate. Rejects with NetworkFailed. */
  async dial(raw: Connection, peer: Announced): Promise<Authenticated | undefined> {
    const { boot, random } = this.#deps;
    const terms = this.#tlsTerms(peer);
    if (terms !== undefined) return overTls(await dialWithTls(raw, terms, boot));
    return this.#proved(raw, peer, await dialerHandshake(raw, this.#secret(peer, boot, peer.boot), boot, random));
  }

  /** As {@link dial}, after the peer's greeting. Both sides derive the same handshake from the offers. */
  async accept(raw: Connection, peer: Announced, handshake: Handshake): Promise<Authenticated | undefined> {
    const { boot, random } = this.#deps;
    const terms = this.#tlsTerms(peer);
    if ((handshake === "tls") !== (terms !== undefined)) return undefined;
    if (terms !== undefined) return overTls(await acceptWithTls(raw, terms));
    return this.#proved(raw, peer, await listenerHandshake(raw, this.#secret(peer, peer.boot, boot), random));
  }

  #isEncrypted({ offer }: Announced): boolean {
    return this.offered.sealed || offer.sealed;
  }

  #tlsTerms(peer: Announced): TlsTerms | undefined {
    const { network, clusterId, identity } = this.#deps;
    const peerKey = peer.offer.tlsKey;
    if (this.#tls === undefined || peerKey === "" || !this.#isEncrypted(peer)) return undefined;
    return { network, own: this.#tls, peerKey, clusterId, identity: identity() };
  }

  #secret(peer: Announced, dialler: string, listener: string): LinkSecret {
    const { clusterId, secret, identity } = this.#deps;
    const sharedKey = this.#key.agree(peer.offer.key);
    return new LinkSecret({ sharedKey, clusterId, identity: identity(), dialler, listener, secret });
  }

  #proved(connection: Connection, peer: Announced, proved: Proved | undefined): Authenticated | undefined {
    return proved && { connection, seal: this.#isEncrypted(peer) ? new RecordSeal(proved.sealingKey) : undefined };
  }
}

function overTls(connection: Connection | undefined): Authenticated | undefined {
  return connection && { connection, seal: undefined };
}
