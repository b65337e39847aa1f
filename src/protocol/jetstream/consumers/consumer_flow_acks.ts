/** The ack policy `flow_control`: the replies to flow-control requests acknowledge, as a mirror or a source sends them. */
import { type ApiError, invalidStream } from "../api_error.ts";
import type { ConsumerConfig } from "./consumer_config.ts";
import type { JsonFields } from "../json_fields.ts";
import { SECOND } from "../names.ts";

/** The settings that the policy implies. */
export const FLOW_ACK_SETTINGS = { flow_control: true, idle_heartbeat: SECOND } as const;

function requires(err_code: number, what: string): ApiError {
  return { code: 400, err_code, description: `flow control ack policy requires ${what}` };
}

export function refusalOfFlowAcks(config: ConsumerConfig): ApiError | undefined {
  if (config.ack_policy !== "flow_control") return undefined;
  if (config.deliver_subject === undefined) return requires(10218, "a push based consumer");
  if ((config.max_ack_pending ?? 0) <= 0) return requires(10220, "max ack pending");
  if (config.ack_wait !== undefined || config.backoff !== undefined) return requires(10221, "unset ack wait");
  return config.max_deliver > 0 ? requires(10222, "unset max deliver") : undefined;
}

/** A pedantic request must state the implied settings itself. Throws WrongField. */
export function missingFlowAckSetting(request: JsonFields): ApiError | undefined {
  if (request.value("ack_policy") !== "flow_control" || !request.text("deliver_subject")) return undefined;
  if (request.flag("flow_control") !== true) return requires(10219, "flow control");
  return request.whole("idle_heartbeat") === FLOW_ACK_SETTINGS.idle_heartbeat
    ? undefined
    : invalidStream("flow control ack policy heartbeat needs to be 1s");
}
