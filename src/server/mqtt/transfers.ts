/**
 * Hides a planned change of the leader from the clients of the other nodes.
 *
 * Invariant: a request is either finished by the old broker, with its records committed and its events received, or its
 * node holds it for the new one. Links keep their order, so a reply to `pause` proves that all earlier items have arrived.
 *
 *     old broker                         node                               new broker
 *     pause ───────────────────────────▶ holds further requests
 *           ◀─────────────────────────── paused
 *     finishes and commits all, replies
 *     pause ───────────────────────────▶
 *           ◀─────────────────────────── paused
 *     transfers the leadership           hello (the nodes that paused) ───▶
 *                                        attach …, held requests …     ───▶ waits until those nodes have attached
 *
 * A message with QoS 0 reaches only attached connections, hence the last wait. Every wait has a timeout. After one, the
 * change costs what a crash does.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { NodeLink } from "../../ports/mqtt.ts";
import type { NodeRequest } from "../../protocol/mqtt/mod.ts";
import type { Millis } from "../../protocol/units.ts";

/** For each step. It allows for a slow line, and bounds what a dead node adds to a stop. */
const STEP_TIMEOUT: Millis = 1_000;

export interface TransferDependencies {
  readonly clock: Clock;
  /** Whether the link is open and its node has a connection. */
  hasConnections(link: NodeLink): boolean;
  /** Finishes and commits all requests so far, for as long as `mayGoOn` holds. */
  settle(mayGoOn: () => boolean): Promise<unknown>;
  handle(link: NodeLink, request: NodeRequest): void;
}

/** The requests of a node that wait for other nodes. */
interface Waiting {
  readonly nodes: readonly string[];
  readonly requests: NodeRequest[];
  readonly cancel: Cancel;
}

export class Transfers {
  readonly #deps: TransferDependencies;
  /** The links of the nodes that know `pause`, each with the last round that it has replied to. */
  readonly #rounds = new Map<NodeLink, number>();
  readonly #attached = new Set<string>();
  readonly #waiting = new Map<NodeLink, Waiting>();
  #round = 0;
  #onChange: (() => void) | undefined;
  #prepared: Promise<void> | undefined;
  #users = 0;

  constructor(deps: TransferDependencies) {
    this.#deps = deps;
  }

  /** Runs `transfer` while the nodes hold their requests. If this broker still serves afterwards, they send them to it. */
  async during(transfer: () => Promise<void>): Promise<void> {
    this.#users++;
    try {
      await (this.#prepared ??= this.#prepare());
      await transfer();
    } finally {
      if (--this.#users === 0) {
        this.#prepared = undefined;
        for (const link of [...this.#rounds.keys()]) link.send({ kind: "resume" });
      }
    }
  }

  /** Takes every request of every node. */
  receive(link: NodeLink, request: NodeRequest): void {
    if (request.kind === "paused") {
      if (this.#rounds.has(link)) this.#rounds.set(link, request.round);
      return this.#onChange?.();
    }
    const waiting = this.#waiting.get(link);
    if (waiting === undefined || request.kind === "attach") this.#deps.handle(link, request);
    else waiting.requests.push(request);
    if (request.kind === "hello" && request.awaited !== undefined) this.#greet(link, request.awaited);
    if (request.kind !== "attached") return;
    this.#attached.add(link.node);
    for (const [each, { nodes }] of [...this.#waiting]) if (this.#haveAttached(nodes)) this.#release(each);
  }

  /** The node repeats the numbered requests that have waited. */
  closed(link: NodeLink): void {
    this.#waiting.get(link)?.cancel();
    this.#waiting.delete(link);
    this.#rounds.delete(link);
    this.#onChange?.();
  }

  /** The broker no longer serves. */
  clear(): void {
    for (const link of [...this.#rounds.keys()]) this.closed(link);
    this.#attached.clear();
  }

  #greet(link: NodeLink, nodes: readonly string[]): void {
    const { clock } = this.#deps;
    this.#rounds.set(link, 0);
    if (this.#haveAttached(nodes)) return;
    const cancel = clock.wakeAt(clock.now() + STEP_TIMEOUT, () => this.#release(link));
    this.#waiting.set(link, { nodes, requests: [], cancel });
  }

  #haveAttached(nodes: readonly string[]): boolean {
    return nodes.every((node) => this.#attached.has(node));
  }

  #release(link: NodeLink): void {
    const waiting = this.#waiting.get(link);
    waiting?.cancel();
    this.#waiting.delete(link);
    for (const request of waiting?.requests ?? []) this.#deps.handle(link, request);
  }

  async #prepare(): Promise<void> {
    const responsive = await this.#pause([...this.#rounds.keys()]);
    let isOver = false;
    await this.#atMostOneStep(this.#deps.settle(() => !isOver));
    isOver = true;
    await this.#pause(responsive);
  }

  /** Returns the links that have replied, or that have no connection. A stopped node's link stays open for a while. */
  async #pause(links: readonly NodeLink[]): Promise<NodeLink[]> {
    const { hasConnections } = this.#deps;
    const round = ++this.#round;
    const nodes = links.filter(hasConnections).map(({ node }) => node);
    const isDone = (link: NodeLink) => this.#rounds.get(link) === round || !hasConnections(link);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onChange = () => void (links.every(isDone) && resolve());
    for (const link of links) link.send({ kind: "pause", round, nodes });
    this.#onChange();
    await this.#atMostOneStep(promise);
    this.#onChange = undefined;
    return links.filter(isDone);
  }

  #atMostOneStep(step: Promise<unknown>): Promise<unknown> {
    const { clock } = this.#deps;
    const { promise, resolve } = Promise.withResolvers<void>();
    return Promise.race([step, promise]).finally(clock.wakeAt(clock.now() + STEP_TIMEOUT, resolve));
  }
}
