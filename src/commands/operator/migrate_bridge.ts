/** `jetstream bridge`: applications publish to JetStream before everybody else has gone there. */
import type { Bridge, StreamPlan, Target } from "../../migrate/mod.ts";
import { CommandFailed } from "../command.ts";
import { NotPermitted } from "./complaints.ts";
import { chosenOf, type JetStreamModule, load, lookAround, TO, TO_USAGE, withTarget } from "./migrate_places.ts";
import type { TypedOrder, Verb } from "./operator_command.ts";
import { StreamingPublisher } from "./streaming_publisher.ts";
import { shown } from "./table.ts";

export const bridge: Verb = {
  name: "bridge",
  usage: `<channel> ${TO_USAGE} [--plan <file>]`,
  summary:
    "Have publishers use JetStream before the subscribers do: what they publish there is brought to the channel, " +
    "until this is ended",
  options: { ...TO, plan: "value", replicas: "value" },
  words: [1, 1],
  async run(order) {
    const jetstream = await load();
    const [stream] = chosenOf(jetstream, order)((await lookAround(order)).channels);
    await withTarget(order, jetstream, async (target) => {
      if (await target.openness(stream!) === "open") {
        throw new CommandFailed(`stream ${stream!.stream} is open: there is no need`);
      }
      if (!target.isSince2_10) {
        throw new CommandFailed(
          "the stream takes what is published to its subject: NATS servers before 2.10 have no bridge",
        );
      }
      const built = new jetstream.Bridge(target, stream!);
      await built.build();
      order.report(
        `what is published to ${
          shown(stream!.channel)
        } in JetStream goes to the channel, until this command is ended\n`,
      );
      try {
        await carry(order, jetstream, stream!, built, false);
      } catch (error) {
        if (!(error instanceof jetstream.CopyFailed) || await built.isThere()) throw error;
        order.tell({ ended: true }, "the bridge was taken down: publishers use the stream itself");
      }
    });
  },
};

/** Takes a bridge down, once all that came over it is in the channel; answers how to build it again. */
export async function endBridge(
  order: TypedOrder,
  jetstream: JetStreamModule,
  target: Target,
  stream: StreamPlan,
): Promise<() => Promise<void>> {
  const built = new jetstream.Bridge(target, stream);
  if (!await built.close()) return () => Promise.resolve();
  try {
    await carry(order, jetstream, stream, built, true);
  } catch (error) {
    // Publishers are not left without an answer.
    await built.build();
    throw error;
  }
  await built.remove();
  return () => built.build();
}

async function carry(
  order: TypedOrder,
  jetstream: JetStreamModule,
  stream: StreamPlan,
  built: Bridge,
  untilEmpty: boolean,
): Promise<void> {
  // The bridge itself may be there still when it is ended.
  const clientId = `jetstream-${untilEmpty ? "open" : "bridge"}-${stream.stream}`.replaceAll(/[^\w-]/g, "_");
  const system = order.io.systemWith(order.io.files);
  let publisher: Promise<StreamingPublisher> | undefined;
  const publish = async (data: Uint8Array) => {
    publisher ??= StreamingPublisher.connect(order.options, system, clientId);
    const used = publisher;
    try {
      await (await used).publish(stream.channel, data);
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      // Perhaps the servers do not know this client any more.
      if (publisher === used) publisher = undefined;
      used.then((each) => each.close(), () => {});
      const code = error instanceof NotPermitted ? "impossible" : "again";
      throw new jetstream.CopyFailed(code, error.message, { cause: error });
    }
  };
  try {
    await built.carry(publish, order.clock, untilEmpty, (text) => order.report(`${shown(text)}\n`));
  } finally {
    await publisher?.then((each) => each.close(), () => {});
  }
}
