/**
 * What the user of each session may do under the leader's configuration. The client's node still checks every delivery,
 * but it knows nothing of a client that is away.
 */
import type { RightsSource, SessionRights } from "../../ports/mqtt_rights.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import type { Session, Subscription } from "./session.ts";

/** With `doubtful` the session gets a shared message only if no other member may. */
export type Access = "permitted" | "doubtful" | "denied";

type ReadRights = Pick<SessionRights, "readRules" | "mayReceive">;

/** Shared by all such sessions, to save memory. */
const UNRESTRICTED: ReadRights = { readRules: "", mayReceive: () => true };

interface Known {
  readonly login: string | undefined;
  /** `undefined` if the leader has no such user, or the session has no stored login. */
  readonly rights: ReadRights | undefined;
  /** The client's node has refused a message that these rights permit, so its configuration differs. */
  isDisputed?: true;
}

export class Rights {
  readonly #source: RightsSource;
  readonly #account: string;
  #version: number;
  #known = new WeakMap<Session, Known>();

  constructor(source: RightsSource, account: string) {
    this.#source = source;
    this.#account = account;
    this.#version = source.rightsVersion;
  }

  accessOf({ session, group, denied }: Pick<Subscription, "session" | "group" | "denied">, subject: string): Access {
    const { login, rights, isDisputed } = this.#of(session);
    if (rights?.mayReceive(subject, group) === false) return "denied";
    // The node's list is out of date once the client has left.
    const isListCurrent = session.peer !== undefined || rights === undefined;
    if (isListCurrent && denied?.some((pattern) => matches(pattern, subject))) return "denied";
    const isGone = login !== undefined && rights === undefined && session.peer === undefined;
    return isGone || isDisputed ? "doubtful" : "permitted";
  }

  /** Returns a text that changes with what the session may read, and is empty if that is everything. */
  readRulesOf(session: Session): string {
    const { login, rights } = this.#of(session);
    return login === undefined ? "" : rights?.readRules ?? "gone";
  }

  mayPublishWill({ will, record: { login, clientId } }: Session): boolean {
    if (will === undefined || login === undefined) return true;
    return this.#source.rightsOf(this.#account, login, clientId)?.mayPublish(will.message.subject) === true;
  }

  dispute(session: Session): void {
    this.#known.set(session, { ...this.#of(session), isDisputed: true });
  }

  #of(session: Session): Known {
    if (this.#version !== this.#source.rightsVersion) {
      this.#version = this.#source.rightsVersion;
      this.#known = new WeakMap();
    }
    const { login, clientId } = session.record;
    const cached = this.#known.get(session);
    if (cached !== undefined && cached.login === login) return cached;
    const rights = login === undefined ? undefined : this.#source.rightsOf(this.#account, login, clientId);
    const known = { login, rights: rights?.readRules === "" ? UNRESTRICTED : rights };
    this.#known.set(session, known);
    return known;
  }
}
