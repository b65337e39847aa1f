/** The step-down requests for streams and consumers. One server leads all of them, so both transfer the Raft leadership. */
import { ApiErrors } from "../../protocol/jetstream/mod.ts";
import { stepDown } from "../failover/mod.ts";
import { type ApiOperations, type ApiRequest, fieldsOf } from "./api.ts";
import { type ConsumerDependencies, findConsumer } from "./consumers.ts";
import { onStream } from "./streams.ts";

export function leadershipOperations(deps: ConsumerDependencies): ApiOperations {
  const transfer = (request: ApiRequest) => stepDown(deps, fieldsOf(request));
  return {
    "STREAM.LEADER.STEPDOWN": {
      answer: "stream_leader_stepdown_response",
      handle: (request) => onStream(deps, request, () => transfer(request)),
    },
    "CONSUMER.LEADER.STEPDOWN": {
      answer: "consumer_leader_stepdown_response",
      handle: (request) =>
        onStream(deps, request, (channel) => {
          const exists = findConsumer(channel, request.names[1] ?? "") !== undefined;
          return exists ? transfer(request) : ApiErrors.consumerNotFound;
        }),
    },
  };
}
