/** Passes the JetStream requests of the system account to the streaming server, and announces a removed node. */
import { SYSTEM_API_PATTERNS } from "../../../protocol/refused_requests.ts";
import { utf8 } from "../../wire/frames.ts";
import { timeText } from "../pages/mod.ts";
import type { SystemAccount, SystemHost } from "./system_account.ts";

export function serveJetStreamRequests(account: Pick<SystemAccount, "serve" | "say">, server: SystemHost): void {
  const domain = server.options.jetstreamDomain || undefined;
  const announceRemoval = (node: string) => {
    const advisory = {
      type: "io.nats.jetstream.advisory.v1.server_removed",
      id: server.uniqueId(),
      timestamp: timeText(server.clock.wall()),
      server: node,
      server_id: node,
      cluster: server.cluster.name ?? "",
      domain,
    };
    account.say(utf8("$JS.EVENT.ADVISORY.SERVER.REMOVED"), utf8(JSON.stringify(advisory)));
  };
  for (const prefix of domain === undefined ? ["$JS.API."] : ["$JS.API.", `$JS.${domain}.API.`]) {
    for (const pattern of SYSTEM_API_PATTERNS) {
      account.serve(prefix + pattern, async (text, subject) => {
        const reply = await server.metaRequest?.({ subject, operation: subject.slice(prefix.length), text });
        if (reply?.removed !== undefined) announceRemoval(reply.removed);
        return reply?.text ?? [];
      });
    }
  }
}
