/**
 * Reply subjects whose interest follows the requester's. Another server sees only interest, so behind a permanent
 * wildcard a consumer there would go on delivering to a requester that has gone.
 */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { latin1Bytes, utf8 } from "../../wire/frames.ts";
import type { Account, PlaceWatcher } from "../delivery/mod.ts";
import type { Target } from "../subjects/mod.ts";
import { ImportSubscription } from "./import_subscription.ts";

/** Shared by the requests whose reply subjects have the same subscribers, so that a request seldom changes interest. */
export interface ReturnPath {
  /** The beginning of its reply subjects in the service's account. */
  readonly prefix: string;
  readonly key: string;
  readonly subscription: ImportSubscription;
  /** The reply subject of its first request, in the requester's account. */
  readonly reply: ByteText;
  /** The subjects and patterns whose interest has matched `reply`. */
  readonly watched: Set<ByteText>;
  requests: number;
}

export class ReturnPaths implements PlaceWatcher {
  readonly #target: Target;
  readonly #asked: Account;
  readonly #asker: Account;
  readonly #newPrefix: () => string;
  readonly #byKey = new Map<string, ReturnPath>();
  readonly #byWatched = new Map<ByteText, Set<ReturnPath>>();
  /** The paths to update. Imports can form a cycle, so updates are queued instead of nested. */
  readonly #stale = new Set<ReturnPath>();
  #isUpdating = false;

  constructor(target: Target, asked: Account, asker: Account, newPrefix: () => string) {
    this.#target = target;
    this.#asked = asked;
    this.#asker = asker;
    this.#newPrefix = newPrefix;
  }

  /** Returns the path for one more request. It must be released. */
  acquire(reply: ByteText): ReturnPath {
    const listening = this.#listeningTo(reply);
    const key = listening.length === 0 ? reply : listening.sort().join(" ");
    const path = this.#byKey.get(key) ?? this.#create(key, reply);
    path.requests++;
    return path;
  }

  release(path: ReturnPath): void {
    if (--path.requests > 0) return;
    this.#byKey.delete(path.key);
    this.#stale.delete(path);
    for (const subject of path.watched) {
      const paths = this.#byWatched.get(subject);
      if (paths?.delete(path) === true && paths.size === 0) this.#byWatched.delete(subject);
    }
    if (this.#byKey.size === 0) this.#asker.watchers.delete(this);
    this.#asked.remove(path.subscription);
  }

  changed(subject: ByteText): void {
    const paths = this.#byWatched.get(subject);
    if (paths === undefined) return;
    for (const path of paths) this.#stale.add(path);
    if (this.#isUpdating) return;
    this.#isUpdating = true;
    for (const path of this.#stale) {
      this.#stale.delete(path);
      this.#update(path);
    }
    this.#isUpdating = false;
  }

  #create(key: string, reply: ByteText): ReturnPath {
    const prefix = this.#newPrefix();
    const subscription = new ImportSubscription(this.#target, utf8(`${prefix}>`), undefined);
    const path = { prefix, key, subscription, reply, watched: new Set<ByteText>(), requests: 0 };
    this.#byKey.set(key, path);
    this.#asker.watchers.add(this);
    this.#update(path);
    return path;
  }

  /** A path outlives its subscription, so that a requester that reconnects gets the remaining replies. */
  #update(path: ReturnPath): void {
    const listening = this.#listeningTo(path.reply);
    for (const subject of [path.reply, ...listening]) {
      path.watched.add(subject);
      this.#byWatched.set(subject, (this.#byWatched.get(subject) ?? new Set<ReturnPath>()).add(path));
    }
    if (listening.length === 0) this.#asked.remove(path.subscription);
    else if (!path.subscription.active) this.#asked.add(path.subscription);
  }

  #listeningTo(reply: ByteText): ByteText[] {
    const { locals, remotes, groups } = this.#asker.cache.find(latin1Bytes(reply), 0, reply.length);
    const members = groups.flatMap((group) => [...group.locals, ...group.remotes, ...group.far ?? []]);
    return [...new Set([...locals, ...remotes, ...members].map(({ subject }) => subject))];
  }
}
