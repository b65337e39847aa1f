/** A machine with one indexed stream, which records the effects that it has. */
import { readStreamConfig } from "../../../src/protocol/jetstream/mod.ts";
import type { Operation, Publish } from "../../../src/protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../../src/protocol/operations/outcomes.ts";
import {
  asStream,
  type Consumer,
  type Effect,
  type MachineSettings,
  type StreamChannel,
} from "../../../src/streaming/mod.ts";
import { messagesOf, type Published } from "../jetstream/stream_messages.ts";
import { MachineDriver } from "./machine_driver.ts";

export const CHANNEL = "$JS.s";
/** Has every feature. */
const LATEST = 1_000;

export class StreamDriver extends MachineDriver {
  readonly #effects: Effect[] = [];

  constructor(config: object = {}, settings: Partial<MachineSettings> = {}, readonly version = LATEST) {
    super(settings);
    const take = this.machine.takeEffects.bind(this.machine);
    this.machine.takeEffects = () => {
      const effects = take();
      for (const effect of effects) this.#effects.push(effect);
      return effects;
    };
    this.create(CHANNEL);
    this.configure(config);
  }

  get own(): StreamChannel {
    return asStream(this.channel(CHANNEL));
  }

  /** The metadata records that a standalone server has stored. */
  get records(): ReadonlyMap<string, string> {
    return this.channels.get(CHANNEL)!.notes;
  }

  get left(): number[] {
    return this.own.stream.index!.sequences();
  }

  configure(changes: object): void {
    const config = readStreamConfig({ name: "s", subjects: ["a.>"], ...changes }, { replicas: 1 });
    if ("err_code" in config) throw new Error(config.description);
    const outcome = this.change({
      kind: "set stream",
      config: JSON.stringify(config),
      created: this.wall,
      version: this.version,
    });
    if (isRefusal(outcome)) throw new Error(outcome.text);
  }

  /** Commits an operation on the stream. */
  change(operation: { kind: Operation["kind"] } & Record<string, unknown>): Outcome {
    return this.commit({ channel: CHANNEL, incarnation: this.channel(CHANNEL).incarnation, ...operation } as Operation);
  }

  staged(...published: (string | Published)[]): Publish {
    const messages = messagesOf(published.map((each) => typeof each === "string" ? { subject: each } : each));
    const operation: Publish = { kind: "publish", channel: CHANNEL, time: this.wall, messages, conditional: true };
    this.machine.stage(operation, this.own.last);
    return operation;
  }

  add(...published: (string | Published)[]): Outcome {
    return this.commit(this.staged(...published));
  }

  named(name: string, config: object = {}): Consumer {
    return this.consumer(name, config, undefined, CHANNEL);
  }

  /** Returns the effects of `act`. */
  effectsOf(act: () => unknown): Effect[] {
    this.perform();
    this.#effects.length = 0;
    act();
    this.perform();
    return this.#effects.splice(0);
  }

  changeLeader(): void {
    this.follow();
    this.lead();
    this.settle();
  }
}

export function ofKind<Kind extends Effect["kind"]>(
  effects: readonly Effect[],
  kind: Kind,
): (Effect & { kind: Kind })[] {
  return effects.filter((each): each is Effect & { kind: Kind } => each.kind === kind);
}

export function pendingOf({ sub }: Pick<Consumer, "sub">): number[] {
  return [...sub.pending.keys()].sort((a, b) => a - b);
}
