/** A running server as the import of a nats-server's directory sees it. */
import type { ImportTarget } from "../interop/nats_import/mod.ts";
import { accountOfChannel } from "../protocol/jetstream/account_channels.ts";
import { STREAM_CHANNEL_PREFIX } from "../protocol/jetstream/core.ts";
import type { StreamingServer } from "../server/mod.ts";

/** `account` is the name of the streaming account. */
export function importTarget(server: StreamingServer, account: string, storageLimit: number): ImportTarget {
  const { machine, recorder } = server;
  // The embedded NATS server, which an import needs, always has the service.
  const jetstream = server.jetstream!;
  return {
    async existing() {
      const streams = [...machine.state.streams.values()].map(({ name: channel, stream, last }) => ({
        ...{ account: accountOfChannel(channel) || account, name: stream!.config.name },
        ...{ created: stream!.created, last },
      }));
      for (const owner of new Set(streams.map(({ account }) => account))) {
        await jetstream.loaderOf(owner).deleteAbandoned();
      }
      // A crash at the beginning of a load can leave an unused channel, which the loader replaces.
      const channels = [...machine.state.channels.values()].filter(({ name, stream, subscriptions }) =>
        stream === undefined && !name.startsWith(STREAM_CHANNEL_PREFIX) &&
        (subscriptions.size > 0 || (recorder.channels.get(name)?.messages.count ?? 0) > 0)
      );
      return { account, channels: channels.map(({ name }) => name), streams, storageLimit };
    },
    serves: (name) => jetstream.isEnabled(name),
    refusalOf: (name, config) => jetstream.loaderOf(name).refusalOf(config)?.description,
    load: async (name, stream) => (await jetstream.loaderOf(name).load(stream))?.description,
  };
}
