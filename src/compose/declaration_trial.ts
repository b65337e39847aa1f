/** Applies the declarations of a configuration to an empty server in memory, which has the same limits and no ports. */
import { defaultOptions, effectiveOptions, type Options } from "../config/mod.ts";
import type { Listener, ListenOptions } from "../ports/network.ts";
import type { DeclaredStream } from "../protocol/declared_streams.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { System } from "./registry.ts";
import { serve } from "./serve.ts";

/** Returns the declarations that a new server would refuse, each with the reason. */
export async function refusedDeclarations(options: Options, system: System): Promise<string[]> {
  try {
    const server = await serve(trialOptions(options), {
      system: { ...system, network: { ...system.network, listen: listenNowhere } },
      runtime: "",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: () => Promise.resolve(undefined),
      onFatal() {},
    });
    const page = await server.page("/streaming/statusz", new URLSearchParams());
    await server.stop();
    const problems: readonly { readonly text: string }[] = JSON.parse(page?.body ?? "{}").startup_problems ?? [];
    return problems.map(({ text }) => text).filter((text) => /\bdeclar(ed|ation)\b/.test(text));
  } catch (error) {
    if (!(error instanceof StartFailed)) throw error;
    return [error.message];
  }
}

/** The limits of an operator's accounts count only with the memory resolver, because any other may have newer JWTs. */
function trialOptions({ nats, streaming }: Options): Options {
  const trial = defaultOptions();
  const { jetstream, jetstreamDomain, jetstreamLimits, jetstreamServerLimits, maxPayload, declaredStreams = [] } = nats;
  Object.assign(trial.nats, { jetstream, jetstreamDomain, jetstreamLimits, jetstreamServerLimits, maxPayload });
  trial.nats.maxPending = nats.maxPending;
  trial.nats.declaredStreams = streaming.cluster.clustered ? declaredStreams.map(onOneNode) : declaredStreams;
  trial.streaming.limits = streaming.limits;
  if (nats.operators.keys.length === 0 && nats.accounts.length > 0) {
    const { accounts, users, nkeys, noAuthUser, systemAccount } = nats;
    const { username, password, nkeySeedFile } = streaming;
    Object.assign(trial.nats, { accounts, users, nkeys, noAuthUser, systemAccount });
    Object.assign(trial.streaming, { username, password, nkeySeedFile });
  }
  if (nats.operators.resolver?.type === "memory") {
    Object.assign(trial.nats, { operators: nats.operators, systemAccount: nats.systemAccount });
    trial.streaming.credentials = streaming.credentials;
  }
  return effectiveOptions(trial, () => undefined);
}

function onOneNode(declared: DeclaredStream): DeclaredStream {
  const { placement: _placement, ...config } = declared.config;
  return {
    ...declared,
    config: { ...config, num_replicas: 1 },
    consumers: declared.consumers.map(({ name, config }) => ({ name, config: { ...config, num_replicas: 0 } })),
  };
}

function listenNowhere({ host, port }: ListenOptions): Promise<Listener> {
  const closed = Promise.withResolvers<undefined>();
  return Promise.resolve({
    address: { host, port },
    accept: () => closed.promise,
    close: () => closed.resolve(undefined),
  });
}
