/** The account info request of the JetStream API: totals over all streams. */
import { API_LEVEL } from "../../protocol/jetstream_level.ts";
import type { Api, ApiOperations } from "./api.ts";
import type { StreamDependencies } from "./streams.ts";

const UNLIMITED = {
  max_memory: -1,
  max_storage: -1,
  max_streams: -1,
  max_consumers: -1,
  max_ack_pending: -1,
  memory_max_stream_bytes: -1,
  storage_max_stream_bytes: -1,
  max_bytes_required: false,
};

/** `api` returns the request counters. */
export function accountOperations(
  { machine, recorder, domain }: StreamDependencies,
  api: () => Pick<Api, "total" | "errors">,
): ApiOperations {
  return {
    INFO: {
      answer: "account_info_response",
      isRepeatable: true,
      handle: () => {
        const streams = [...machine.state.streams.values()];
        const bytes = streams.reduce((sum, { name }) => sum + (recorder.channels.get(name)?.messages.bytes ?? 0), 0);
        const { total, errors } = api();
        return {
          memory: 0,
          storage: bytes,
          streams: streams.length,
          consumers: streams.reduce((sum, { consumers }) => sum + consumers.size, 0),
          limits: UNLIMITED,
          ...(domain === "" ? {} : { domain }),
          api: { level: API_LEVEL, total, errors },
        };
      },
    },
  };
}
