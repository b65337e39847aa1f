/** `jetstream bridge`: lets publishers move to JetStream before the subscribers do. */
import type { Bridge, StreamPlan, Target } from "../../../interop/migrate/mod.ts";
import { CommandFailed } from "../../command.ts";
import { NotPermitted } from "../permission_errors.ts";
import { chosenOf, type JetStreamModule, listAll, load, TO, TO_USAGE, withTarget } from "./migrate_places.ts";
import type { Invocation, Verb } from "../operator_command.ts";
import { StreamingPublisher } from "../streaming_publisher.ts";
import { shown } from "../table.ts";

export const bridge: Verb = {
  name: "bridge",
  usage: `<channel> ${TO_USAGE} [--plan <file>]`,
  summary: "Let publishers move to JetStream before subscribers do: forwards their messages to the channel " +
    "until it is stopped",
  options: { ...TO, plan: "value", replicas: "value" },
  words: [1, 1],
  async run(call) {
    const jetstream = await load();
    const [stream] = chosenOf(jetstream, call)((await listAll(call)).channels);
    await withTarget(call, jetstream, async (target) => {
      if (await target.openness(stream!) === "open") {
        throw new CommandFailed(`stream ${stream!.stream} is already open and needs no bridge`);
      }
      if (!target.isSince2_10) {
        throw new CommandFailed(
          "the stream takes what is published to its subject: NATS servers before 2.10 have no bridge",
        );
      }
      const built = new jetstream.Bridge(target, stream!);
      await built.build();
      call.report(
        `what is published to ${
          shown(stream!.channel)
        } in JetStream goes to the channel, until this command is ended\n`,
      );
      try {
        await carry(call, jetstream, stream!, built, false);
      } catch (error) {
        if (!(error instanceof jetstream.CopyFailed) || await built.isThere()) throw error;
        call.tell({ ended: true }, "the bridge was taken down: publishers use the stream itself");
      }
    });
  },
};

/** Drains the bridge into the channel and removes it. Returns a function that rebuilds it. */
export async function endBridge(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  stream: StreamPlan,
): Promise<() => Promise<void>> {
  const built = new jetstream.Bridge(target, stream);
  if (!await built.close()) return () => Promise.resolve();
  try {
    await carry(call, jetstream, stream, built, true);
  } catch (error) {
    // Without the bridge, publishers would get no reply.
    await built.build();
    throw error;
  }
  await built.remove();
  return () => built.build();
}

async function carry(
  call: Invocation,
  jetstream: JetStreamModule,
  stream: StreamPlan,
  built: Bridge,
  untilEmpty: boolean,
): Promise<void> {
  // The running bridge may still be connected while this drains it, so the client IDs differ.
  const clientId = `jetstream-${untilEmpty ? "open" : "bridge"}-${stream.stream}`.replaceAll(/[^\w-]/g, "_");
  const system = call.io.systemWith(call.io.files);
  let publisher: Promise<StreamingPublisher> | undefined;
  const publish = async (data: Uint8Array) => {
    publisher ??= StreamingPublisher.connect(call.options, system, clientId);
    const used = publisher;
    try {
      await (await used).publish(stream.channel, data);
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      // The server may have closed this client.
      if (publisher === used) publisher = undefined;
      used.then((each) => each.close(), () => {});
      const code = error instanceof NotPermitted ? "impossible" : "again";
      throw new jetstream.CopyFailed(code, error.message, { cause: error });
    }
  };
  try {
    await built.carry(publish, call.clock, untilEmpty, (text) => call.report(`${shown(text)}\n`));
  } finally {
    await publisher?.then((each) => each.close(), () => {});
  }
}
