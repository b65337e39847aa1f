/** A leaf connection that this server has dialed. It authenticates, and learns its permissions. */
import { NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { FrameParser } from "../../wire/parser.ts";
import type { Account } from "../delivery/mod.ts";
import type { LeafCompression, SubjectRules } from "../embedded_nats_options.ts";
import { Leaf, type LeafRegistry } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import { type HubInfo, readHubInfo } from "./leaf_info.ts";
import type { LeafLink } from "./leaf_link.ts";
import { LeafRights } from "./leaf_rights.ts";
import { ownSubjects, SubjectFilter } from "./subject_filter.ts";

/** How long the hub may take to accept the login. */
const WELCOME_TIMEOUT: Millis = 10_000;

/** What a dialed connection needs from its dialer. */
export interface LeafDial {
  /** The local account that is connected. */
  /** The configured addresses, without credentials. */
  readonly name: string;
  readonly account: Account;
  readonly isHub: boolean;
  readonly isIsolated: boolean;
  readonly compression: LeafCompression;
  readonly denyImports: SubjectRules;
  readonly denyExports: SubjectRules;
  /** Whether this attempt is left out of the log. */
  readonly isQuiet: boolean;
  /** Called for each INFO, which may list other addresses of the hub. */
  informed(info: HubInfo): void;
  /** Called when the hub has accepted the login. */
  welcomed(): void;
  /** Called after a refusal that an immediate retry would get again. */
  postpone(): void;
  /** Called once, when the connection has closed. */
  ended(cause: string): void;
}

/** Errors that the next connection would get too. */
const LASTING = /Loop detected|same cluster name|minimum version/i;

export class DialedLeaf extends Leaf {
  readonly #dial: LeafDial;
  readonly #info: HubInfo;
  /** A lasting error that this server has found. */
  #failure: string | undefined;
  /** The hub's last error that ends a connection. */
  #refusal: string | undefined;

  constructor(link: LeafLink, server: LeafHost, board: LeafRegistry, dial: LeafDial, info: HubInfo) {
    super(link, server, board, dial.compression);
    this.#dial = dial;
    this.#info = info;
    this.remoteName = info.serverName;
  }

  get isQuiet(): boolean {
    return this.#dial.isQuiet && this.account === undefined;
  }

  /** Sends `connect`, and serves the connection until it closes. */
  async run(connect: Uint8Array): Promise<void> {
    if (!this.#dial.isQuiet) this.#announce();
    this.write(connect);
    if (this.#info.willWelcome) this.expectIdentity(WELCOME_TIMEOUT);
    else this.#welcomed(this.#info);
    await this.serve();
  }

  protected override get isUnauthenticated(): boolean {
    return false;
  }

  protected override introduced(parser: FrameParser): void {
    const info = readHubInfo(parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd));
    if (info === undefined) return this.closeForViolation("invalid INFO");
    this.#dial.informed(info);
    if (info.isWelcome && this.account === undefined) this.#welcomed(info);
  }

  #announce(): void {
    this.server.log.notice(`${this} - Leafnode connection created for account: ${this.#dial.account.name}`);
  }

  #welcomed({ publish, subscribe }: HubInfo): void {
    // An attempt that was not logged is logged once it succeeds.
    if (this.isQuiet) this.#announce();
    this.identified();
    this.#dial.welcomed();
    const { account, isHub, denyImports, denyExports } = this.#dial;
    const { maxPayload, headers, traces, takesProvenance } = this.#info;
    const own = ownSubjects(this.server.cluster, account.sharesJetStream);
    this.join({
      account,
      relation: isHub ? "leaf" : "hub",
      cluster: NO_BYTES,
      headers: headers && this.server.headers,
      traces,
      takesProvenance,
      maxPayload,
      isIsolated: this.#dial.isIsolated,
      rights: LeafRights.ofRemote(this.#dial.name, denyImports, denyExports, this.server.clock),
      incoming: new SubjectFilter(subscribe, denyImports, { deny: own }),
      outgoing: new SubjectFilter(publish, denyExports, { deny: [...own, ...this.server.options.unexported ?? []] }),
    });
  }

  protected override foundLoop(account: Account): void {
    this.#dial.postpone();
    super.foundLoop(account);
  }

  protected override errorReceived(text: string): void {
    if (!this.isQuiet) this.server.log.error(`${this} - Leafnode Error ${text}`);
    if (LASTING.test(text)) this.#dial.postpone();
    if (!/Permissions Violation/i.test(text)) this.#refusal = text;
  }

  protected override left(reason: string): void {
    super.left(reason);
    this.#dial.ended(this.#refusal === undefined ? this.#failure ?? reason : `the hub replied ${this.#refusal}`);
  }

  protected override logClose(text: string): void {
    if (!this.isQuiet) super.logClose(text);
  }

  protected override logFailure(reason: string, logged: string): void {
    if (LASTING.test(logged)) this.#failure = logged;
    if (!this.isQuiet) super.logFailure(reason, logged);
  }
}
