/** The step-down requests for streams and consumers. One server leads all of them, so both transfer the Raft leadership. */
import { isClusterJournal } from "../../../ports/journal.ts";
import { allSupport, Feature } from "../../../protocol/features.ts";
import { STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import { type ApiError, ApiErrors } from "../../../protocol/jetstream/mod.ts";
import { stepDown } from "../../failover/mod.ts";
import { type ApiOperation, type ApiOperations, type ApiRequest, optionsOf } from "./api.ts";
import type { ConsumerDependencies } from "./consumer_commits.ts";
import { findConsumer } from "./consumers.ts";
import { onStream } from "./streams.ts";

/** A leader change interrupts every account, so a tenant must not cause one. */
const SHARED_LEADER: ApiError = {
  code: 503,
  err_code: 10036,
  description: "all accounts share one leader: only the streaming account and the system account can move it",
};

export function leadershipOperations(deps: ConsumerDependencies): ApiOperations {
  const transfer = (request: ApiRequest) =>
    deps.machine.state.account !== STREAMING_ACCOUNT && isClusterJournal(deps.journal)
      ? SHARED_LEADER
      : stepDown(deps, optionsOf(request));
  const operation = (replyType: string, handle: ApiOperation["handle"]): ApiOperation => ({
    replyType,
    handle,
    // Otherwise the next leader would repeat the request that made it leader.
    get isRepeatable() {
      return allSupport(deps.journal, Feature.recordedStepDowns);
    },
  });
  return {
    "STREAM.LEADER.STEPDOWN": operation(
      "stream_leader_stepdown_response",
      (request) => onStream(deps, request, () => transfer(request)),
    ),
    "CONSUMER.LEADER.STEPDOWN": operation(
      "consumer_leader_stepdown_response",
      (request) =>
        onStream(deps, request, (channel) => {
          const exists = findConsumer(channel, request.names[1] ?? "") !== undefined;
          return exists ? transfer(request) : ApiErrors.consumerNotFound;
        }),
    ),
  };
}
