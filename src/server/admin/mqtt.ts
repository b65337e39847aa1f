/** The admin commands for MQTT sessions and retained messages. */
import type { AccountInspector, MqttInspector } from "../../ports/mqtt_inspection.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { AdminHandler, AdminHandlers, Result } from "./handlers.ts";
import { hostView } from "../../protocol/monitoring/host_views.ts";
import { replyFrom } from "../../protocol/provenance.ts";
import { byteTextOf } from "../../protocol/bytes/byte_text.ts";
import { subjectOfTopic } from "../../protocol/mqtt/mod.ts";

export interface MqttDependencies {
  /** Absent without an MQTT port. */
  readonly mqtt?: MqttInspector | undefined;
}

/** `inspector` is `undefined` for an account that has never used MQTT. */
type Handler = (inspector: AccountInspector | undefined, request: AdminRequest) => Promise<Result>;

export function mqttCommands({ mqtt }: MqttDependencies): AdminHandlers {
  const inAccount = (handler: Handler): AdminHandler => async (request) => {
    if (mqtt === undefined) return refusal("this server has no MQTT port: start it with -mqtt 1883");
    const account = request.has("account") ? request.text("account") : mqtt.streamingAccount;
    if (account !== mqtt.streamingAccount && !request.isSystem) {
      return refusal(`${JSON.stringify(account)} is another account: log in to the system account`);
    }
    const inspector = mqtt.inspect(account);
    return inspector !== undefined && "kind" in inspector ? inspector : await handler(inspector, request);
  };
  return {
    "fleet.ls": async (request) => {
      const fleet = mqtt?.fleet;
      if (fleet === undefined) return refusal('this server watches no fleet: add "fleet" to its "mqtt" block');
      if (fleet.account !== mqtt?.streamingAccount && !request.isSystem) {
        return refusal("the fleet is in another account: log in to the system account");
      }
      const items = fleet.hosts.map(hostView);
      return { kind: "list", name: "hosts", items, what: { is_loading: fleet.isLoading } };
    },
    "session.ls": inAccount(async (inspector, request) => {
      const { items = [], next } = await inspector?.sessions(request.page) ?? {};
      return { kind: "list", name: "sessions", items, next };
    }),
    "session.info": inAccount(async (inspector, request) => {
      const details = await inspector?.session(request.text("client"));
      if (details === undefined) return refusal(`client ${JSON.stringify(request.text("client"))} has no session`);
      const { subscriptions, ...session } = details;
      return { kind: "list", name: "subscriptions", items: subscriptions, what: { session } };
    }),
    "session.rm": inAccount(async (inspector, request) => {
      const result = await inspector?.removeSession(request.text("client"), request.wholeIfAny("id")) ?? false;
      return typeof result === "boolean" ? { kind: result ? "done" : "gone" } : result;
    }),
    "retained.ls": inAccount(async (inspector, request) => {
      const filter = request.has("filter") ? request.text("filter") : undefined;
      const range = { from: request.wholeIfAny("from"), limit: request.wholeIfAny("limit") };
      const list = await inspector?.retained(filter, range) ?? { messages: [], before: 0, total: 0 };
      if ("kind" in list) return list;
      const { messages: items, ...what } = list;
      return { kind: "list", name: "messages", items, what };
    }),
    "retained.message": inAccount(async (inspector, request) => {
      const details = await inspector?.retainedMessage(request.text("topic"));
      if (details === undefined) return refusal(`${JSON.stringify(request.text("topic"))} has no retained message`);
      const { payload, ...message } = details;
      const provenance = replyFrom("", byteTextOf(subjectOfTopic(request.text("topic")) ?? ">"));
      return { kind: "bytes", what: { message }, bytes: payload, provenance };
    }),
    "retained.rm": inAccount(async (inspector, request) => {
      const removed = await inspector?.removeRetained(request.text("filter"), request.whole("before")) ?? 0;
      return typeof removed === "number" ? { kind: "done", what: { removed } } : removed;
    }),
  };
}

function refusal(text: string): Result {
  return { kind: "refused", text };
}
