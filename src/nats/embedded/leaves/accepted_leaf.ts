/** A leaf connection that the other server has dialed. It authenticates, and is told its permissions. */
import type { Cancel } from "../../../ports/clock.ts";
import { isOlderVersion } from "../../../protocol/nats_version.ts";
import { type Awaitable, isLater, type Millis } from "../../../protocol/units.ts";
import { quoted, utf8 } from "../../wire/frames.ts";
import type { FrameParser } from "../../wire/parser.ts";
import { Verb } from "../../wire/verbs.ts";
import type { LeafCompression } from "../embedded_nats_options.ts";
import type { Message } from "../messages/message.ts";
import { type Admission, closeReasonOf, type Permissions, USER_EXPIRED } from "../security/mod.ts";
import { hasWhitespace } from "../subjects/mod.ts";
import { agreesOnS2, compressesAt } from "./compression.ts";
import { Leaf, type LeafRegistry } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import { type LeafConnect, readHubInfo, readLeafConnect, type Welcome } from "./leaf_info.ts";
import type { LeafLink } from "./leaf_link.ts";
import { LeafRights } from "./leaf_rights.ts";
import { deniedInDomain, ownSubjects, SubjectFilter } from "./subject_filter.ts";

/** The first letter of INFO, in lower case. */
const LETTER_I = 105;

/** What an accepted connection needs from its port. */
export interface LeafAcceptor {
  readonly authTimeout: Millis;
  readonly compression: LeafCompression;
  /** The oldest release that may connect; `undefined`: any. */
  readonly minVersion: string | undefined;
  readonly isolates: boolean;
  /** Returns `undefined` for a refusal. */
  admission(leaf: AcceptedLeaf, connect: LeafConnect): Awaitable<Admission | undefined>;
  hello(leaf: AcceptedLeaf, welcome?: Welcome): Uint8Array;
}

export class AcceptedLeaf extends Leaf {
  /** The nonce for nkey signatures. */
  readonly nonce: string;
  /** Resolves when the other server is authenticated. */
  readonly known: Promise<void>;
  /** What the log adds if the login is refused. */
  refusalReason = "";
  /** See {@link Admission.review}. */
  review: Admission["review"];
  proxyKey: Admission["proxyKey"];
  readonly #port: LeafAcceptor;
  #permissions: Permissions | undefined;
  /** Its CONNECT, once it is authenticated. */
  #introduction: LeafConnect | undefined;
  /** The permissions and limits in effect, as text for comparison. */
  #rights = "";
  #hasNegotiated = false;
  #isKnown = false;
  #end: Cancel = () => {};
  #tellKnown: () => void = () => {};

  constructor(link: LeafLink, server: LeafHost, board: LeafRegistry, port: LeafAcceptor, nonce: string) {
    super(link, server, board, port.compression);
    this.nonce = nonce;
    this.#port = port;
    this.known = new Promise((resolve) => this.#tellKnown = resolve);
  }

  /** Serves the connection until it closes. `hasSentInfo` means that INFO has been sent. */
  async run(hasSentInfo: boolean): Promise<void> {
    this.server.log.notice(`${this} - Leafnode connection created`);
    if (!hasSentInfo) this.write(this.#port.hello(this));
    // The peer waits for INFO, so its time to log in begins when that is sent.
    this.outbox.flush();
    this.expectIdentity(this.#port.authTimeout);
    await this.serve();
  }

  /** The account at the other end; empty if the peer does not say. */
  get remoteAccount(): string {
    return this.#introduction?.remoteAccount ?? "";
  }

  protected override get isUnauthenticated(): boolean {
    return !this.#isKnown;
  }

  protected override mayPrecedeLogin(letter: number): boolean {
    return super.mayPrecedeLogin(letter) || (letter === LETTER_I && !this.#hasNegotiated);
  }

  /** A plain ping would corrupt the stream of a peer that has already switched to S2. */
  override get pingable(): boolean {
    return this.#isKnown && super.pingable;
  }

  /** Handles the INFO that may precede CONNECT. Later ones carry nothing that this side uses. */
  #negotiate(json: Uint8Array): void {
    if (this.#isKnown) return;
    if (this.#hasNegotiated) return this.refuse();
    this.#hasNegotiated = true;
    const info = readHubInfo(json);
    if (info === undefined) return this.closeForViolation("invalid INFO");
    if (this.link.isWebSocket || !agreesOnS2(this.compressionOptions, info.compression)) return;
    this.link.startFraming();
    this.link.compresses = compressesAt(this.compressionOptions, this.roundTrip);
    this.write(this.#port.hello(this));
    // CONNECT comes one round trip later than without compression.
    this.identified();
    this.expectIdentity(this.#port.authTimeout);
  }

  protected override introduced(parser: FrameParser): void {
    const json = parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd);
    if (parser.verb === Verb.Info) return this.#negotiate(json);
    const connect = readLeafConnect(json);
    if (connect === undefined) return this.closeForViolation("invalid CONNECT");
    if (this.#isKnown) return;
    const refusal = this.#refusalOfConnect(connect);
    if (refusal !== undefined) return this.fail(refusal, "Incorrect Port");
    this.identified();
    const admission = this.#port.admission(this, connect);
    const go = (admission: Admission | undefined) => {
      if (this.closed) return;
      if (admission === undefined) this.refuse();
      else this.#welcome(connect, admission);
    };
    if (isLater(admission)) this.waitFor(admission.then(go));
    else go(admission);
  }

  #refusalOfConnect({ lang, gateway, cluster, version }: LeafConnect): string | undefined {
    if (lang !== "") return "attempted to connect to leaf node port";
    if (gateway !== "") return `Rejecting connection from gateway ${quoted(utf8(gateway))} on the leafnode port`;
    // The name becomes an argument of the lines that are sent on routes.
    if (hasWhitespace(cluster)) return "cluster name cannot contain spaces";
    const { minVersion } = this.#port;
    if (minVersion !== undefined && isOlderVersion(version, minVersion)) {
      return `connection rejected since minimum version required is ${quoted(utf8(minVersion))}`;
    }
    const isSame = cluster !== "" && cluster === this.server.cluster.name;
    return isSame ? "remote leafnode has same cluster name" : undefined;
  }

  /** Checks the login again, because the account's JWT has changed. */
  reauthorize(): void {
    if (this.#introduction === undefined || this.closed) return;
    const admission = this.review?.() ?? this.#port.admission(this, this.#introduction);
    const go = (admission: Admission | undefined) => {
      if (this.closed) return;
      if (admission === undefined || admission.account !== this.account) this.refuse();
      // Both sides learn the permissions during the handshake, so a change needs a new connection.
      else if (rightsOf(admission) !== this.#rights) this.close("Authentication Expired");
      else this.#expectEnd(admission.until);
    };
    if (isLater(admission)) void admission.then(go);
    else go(admission);
  }

  #expectEnd(until: Millis | undefined): void {
    this.#end();
    this.#end = until === undefined ? () => {} : this.server.clock.wakeAt(until, () => this.fail(...USER_EXPIRED));
  }

  override refuse(): void {
    const reason = this.refusalReason === "" ? "" : `: ${this.refusalReason}`;
    this.fail("Authorization Violation", closeReasonOf(this.refusalReason), `Authorization Violation${reason}`);
  }

  protected override left(reason: string): void {
    this.#end();
    super.left(reason);
  }

  #welcome(connect: LeafConnect, admission: Admission): void {
    const { account, permissions, limits, until } = admission;
    if (account.isAtLeafLimit) {
      return this.fail("maximum account active connections exceeded", "Maximum Account Connections Exceeded");
    }
    this.#isKnown = true;
    this.#introduction = connect;
    this.review = admission.review;
    this.proxyKey = admission.proxyKey;
    this.#expectEnd(until);
    this.#tellKnown();
    this.#permissions = permissions;
    this.#rights = rightsOf(admission);
    this.remoteName = connect.serverName;
    this.remoteDomain = connect.domain;
    const rules = permissions?.rules;
    const isSystemAccount = account.name === this.server.options.systemAccount;
    this.write(this.#port.hello(this, { account: account.name, isSystemAccount, rules }));
    this.server.log.notice(`${this} - Leafnode has joined account: ${account.name}${this.peerText}`);
    const own = ownSubjects(this.server.cluster, account.sharesJetStream);
    this.join({
      account,
      relation: connect.isHub ? "hub" : "leaf",
      cluster: utf8(connect.cluster),
      headers: this.server.headers && connect.headers,
      traces: connect.traces,
      takesProvenance: connect.takesProvenance,
      maxPayload: Infinity,
      userLimits: limits,
      isIsolated: this.#port.isolates || connect.wantsIsolation,
      rights: LeafRights.ofUser(admission.user, rules, this.server.clock),
      incoming: new SubjectFilter(rules?.publish ?? {}, {
        deny: [...own, ...deniedInDomain(rules?.publish, account.domainPrefix)],
      }),
      outgoing: new SubjectFilter(rules?.subscribe ?? {}, {
        deny: [...own, ...this.server.options.unexported ?? [], ...connect.denied],
      }),
    });
  }

  override send(account: string, message: Message, queues: readonly string[], isTraced = false): boolean {
    const isSent = super.send(account, message, queues, isTraced);
    if (isSent) this.#permissions?.received(message);
    return isSent;
  }

  /** A response permission may allow a reply that the publish rules do not. */
  protected override mayHear(message: Message): boolean {
    return super.mayHear(message) || this.#permissions?.mayReply(message.subjectText) === true;
  }

  protected override errorReceived(text: string): void {
    this.server.log.error(`${this} - Leafnode Error ${text}`);
  }
}

function rightsOf({ permissions, limits }: Admission): string {
  return JSON.stringify([permissions?.rules, limits]);
}
