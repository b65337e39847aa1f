/** A leaf connection that this server has dialed: it says who it is, and hears what it may do. */
import type { Millis } from "../../../protocol/units.ts";
import type { FrameParser } from "../../wire/parser.ts";
import type { Account } from "../delivery/mod.ts";
import type { LeafCompression, SubjectRules } from "../embedded_nats_options.ts";
import { Leaf, type LeafBoard } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import { type HubInfo, readHubInfo } from "./leaf_info.ts";
import type { LeafLink } from "./leaf_link.ts";
import { ownSubjects, Passage } from "./passage.ts";

/** How long the other side may take to say whether it takes this server in. */
const WELCOME_TIMEOUT: Millis = 10_000;

/** What such a connection asks of those who have dialed it. */
export interface LeafDial {
  /** The account here that is connected with one there. */
  readonly account: Account;
  readonly isHub: boolean;
  readonly compression: LeafCompression;
  readonly denyImports: SubjectRules;
  readonly denyExports: SubjectRules;
  /** Whether the log need not hear that it was tried once more. */
  readonly isQuiet: boolean;
  /** The other side has said where else it can be reached. */
  informed(info: HubInfo): void;
  /** The other side has taken this server in. */
  welcomed(): void;
  /** The other side has refused, and will do so again at once. */
  postpone(): void;
}

/** What the other side says when the same will happen again with the next connection. */
const LASTING = /Loop detected|same cluster name|minimum version/i;

export class DialedLeaf extends Leaf {
  readonly #dial: LeafDial;
  readonly #info: HubInfo;

  constructor(link: LeafLink, server: LeafHost, board: LeafBoard, dial: LeafDial, info: HubInfo) {
    super(link, server, board, dial.compression);
    this.#dial = dial;
    this.#info = info;
    this.remoteName = info.serverName;
  }

  get isQuiet(): boolean {
    return this.#dial.isQuiet && this.account === undefined;
  }

  /** Serves the other server until it is gone. `connect`: what is said first. */
  async run(connect: Uint8Array): Promise<void> {
    if (!this.#dial.isQuiet) this.#announce();
    this.write(connect);
    if (this.#info.willWelcome) this.expectIdentity(WELCOME_TIMEOUT);
    else this.#welcomed(this.#info);
    await this.serve();
  }

  protected override get isStranger(): boolean {
    return false;
  }

  protected override introduced(parser: FrameParser): void {
    const info = readHubInfo(parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd));
    if (info === undefined) return this.breakOff("invalid INFO");
    this.#dial.informed(info);
    if (info.isWelcome && this.account === undefined) this.#welcomed(info);
  }

  #announce(): void {
    this.server.log.notice(`${this} - Leafnode connection created for account: ${this.#dial.account.name}`);
  }

  #welcomed({ publish, subscribe }: HubInfo): void {
    // Of a connection that was tried quietly the log hears when it has come about.
    if (this.isQuiet) this.#announce();
    this.identified();
    this.#dial.welcomed();
    const { account, isHub, denyImports, denyExports } = this.#dial;
    const { maxPayload, headers } = this.#info;
    const own = ownSubjects(this.server.cluster);
    this.join({
      account,
      relation: isHub ? "leaf" : "hub",
      cluster: "",
      headers: headers && this.server.headers,
      maxPayload,
      incoming: new Passage(subscribe, denyImports, { deny: own }),
      outgoing: new Passage(publish, denyExports, { deny: own }),
    });
  }

  protected override foundLoop(account: Account): void {
    this.#dial.postpone();
    super.foundLoop(account);
  }

  protected override complained(text: string): void {
    if (!this.isQuiet) this.server.log.error(`${this} - Leafnode Error ${text}`);
    if (LASTING.test(text)) this.#dial.postpone();
  }

  protected override noteEnd(text: string): void {
    if (!this.isQuiet) super.noteEnd(text);
  }

  protected override noteFailure(reason: string, logged: string): void {
    if (!this.isQuiet) super.noteFailure(reason, logged);
  }
}
