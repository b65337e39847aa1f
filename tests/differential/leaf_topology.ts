/**
 * A hub with JetStream and a leaf node without, each with two accounts. Clients use the same subjects everywhere, so a
 * history runs unchanged at each of the {@link ENTRIES}.
 *
 *     hub:   STORE (streams) ← imports ← APP
 *              ↑ leaf connection          ↑ leaf connection
 *     leaf:  STORE                       APP
 *
 * The leaf node maps `$JS.API.>` to the hub's domain.
 */
import { freePort } from "../support/ports.ts";
import type { Scenario } from "../support/scenario.ts";
import type { LaunchOptions } from "../support/processes/server_process.ts";
import type { Step } from "./history.ts";

/** Where a client connects, and as which account's user. */
const ENTRIES = [["leaf", "app"], ["hub", "app"], ["leaf", "store"]] as const;

/** What the generators publish to, and what consumers and republishing send. */
const SERVICES = ["$JS.API.>", "$JS.ACK.>", "$JS.FC.>", "a.>", "b", "b.>"];
const STREAMS = ["push.>", "out.>"];

function hubConfiguration(name: string, leafPort: number): string {
  const list = (subjects: string[], entry: (subject: string) => string) => subjects.map(entry).join("\n");
  return `
    server_name: hub, listen: "127.0.0.1:-1"
    jetstream { store_dir: ${name}, domain: hub }
    leafnodes { listen: "127.0.0.1:${leafPort}" }
    accounts {
      STORE {
        jetstream: enabled, users: [{ user: store, password: p }]
        exports: [
          ${list(SERVICES, (subject) => `{ service: "${subject}", response: stream }`)}
          ${list(STREAMS, (subject) => `{ stream: "${subject}" }`)}
        ]
      }
      APP {
        users: [{ user: app, password: p }]
        imports: [
          ${list(SERVICES, (subject) => `{ service: { account: STORE, subject: "${subject}" } }`)}
          ${list(STREAMS, (subject) => `{ stream: { account: STORE, subject: "${subject}" } }`)}
        ]
      }
    }`;
}

function leafConfiguration(leafPort: number): string {
  const both = (entry: (user: string, account: string) => string) =>
    ["store", "app"].map((user) => entry(user, user.toUpperCase())).join("\n");
  const mappings = `mappings { "$JS.API.>": "$JS.hub.API.>" }`;
  return `
    server_name: leaf, listen: "127.0.0.1:-1"
    accounts { ${both((user, account) => `${account} { users: [{ user: ${user}, password: p }], ${mappings} }`)} }
    leafnodes {
      remotes: [${both((user, account) => `{ url: "nats://${user}:p@127.0.0.1:${leafPort}", account: ${account} }`)}]
    }`;
}

/** On nats-server, an empty message ends the replies to an imported pull, and the rest of its batch is lost. */
export function withoutEmptyMessages(step: Step): Step {
  if (step.kind !== "publish") return step;
  return { ...step, messages: step.messages.map((message) => ({ ...message, size: message.size || 1 })) };
}

/** Returns the URL of each entry. */
export async function startLeafTopology(
  scenario: Scenario,
  name: string,
  options: LaunchOptions,
): Promise<string[]> {
  const start = (role: string, configuration: string): Promise<string> => {
    Deno.writeTextFileSync(`${scenario.folder}/${name}-${role}.conf`, configuration);
    return scenario.launch(["-c", `${name}-${role}.conf`], options).natsUrl();
  };
  const leafPort = freePort();
  const hub = await start("hub", hubConfiguration(name, leafPort));
  const urls = { hub, leaf: await start("leaf", leafConfiguration(leafPort)) };
  return ENTRIES.map(([role, user]) => urls[role].replace("//", `//${user}:p@`));
}
