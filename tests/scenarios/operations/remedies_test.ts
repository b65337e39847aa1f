/** The commands that `doctor` prints run in a shell as they are, and end their findings. */
import assert from "node:assert/strict";
import { connectAsync } from "mqtt";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { shellWord } from "../../../src/protocol/shell_word.ts";
import { eventually } from "../../support/deadline.ts";
import { findProgram } from "../../support/processes/programs.ts";
import { serverCommand } from "../../support/processes/server_process.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { Nodes, Tenant } from "../accounts/support.ts";

const nats = findProgram("nats");
const ODD = "-it's$HOME;";

async function operator(fixture: Scenario, url: string) {
  const user = await Tenant.connect(fixture, url, {});
  const find = async (code: string): Promise<Finding | undefined> =>
    (await user.request("_STAN.admin.test-cluster.doctor.info", {})).findings.find((each: Finding) =>
      each.code === code
    );
  // The functions add the server's address, and answer the confirmation.
  const prelude = `nats() { ${nats} --no-context --timeout 60s -s ${url} $1 $2 $([ $2 = get ] || echo -f) "\${@:3}"; }
    nats-streaming-server() { ${serverCommand().map(shellWord).join(" ")} $1 $2 -s ${url} --yes "\${@:3}"; }\n`;
  const paste = async (code: string) => {
    const { remedy } = await eventually(() => find(code), code);
    const commands = [...remedy.matchAll(/"(nats[^"]*)"/g)].map(([, command]) => command!);
    assert.ok(commands.length > 0, remedy);
    const { success, stderr } = await new Deno.Command("bash", { args: ["-ec", prelude + commands.join("\n")] })
      .output();
    assert.ok(success, `${commands}: ${new TextDecoder().decode(stderr)}`);
    await eventually(async () => await find(code) === undefined || undefined, `the end of ${code}`);
  };
  return { user, paste };
}

scenario("the remedies for streams and consumers can be pasted", async (fixture) => {
  const { user, paste } = await operator(fixture, (await serverInProcess(fixture, "")).server.url);
  const pull = (name: string, request: object) =>
    user.connection.publish(`$JS.API.CONSUMER.MSG.NEXT.${ODD}.${name}`, JSON.stringify(request), { reply: "_INBOX.w" });
  user.connection.subscribe("_INBOX.w");
  await user.addStream(ODD, { subjects: ["s.*"], retention: "workqueue", max_msgs: 3 });
  for (const subject of ["s.a", "s.b", "s.b"]) await user.request(subject, "x");
  await paste("limit_near");
  await user.addConsumer(ODD, ODD, {
    filter_subject: "s.a",
    max_deliver: 1,
    ack_wait: 1e8,
    pause_until: "2100-01-01T00:00:00Z",
  });
  await paste("paused");
  pull(ODD, {});
  await paste("exhausted");
  await user.addConsumer(ODD, "p", { filter_subject: "s.b", priority_policy: "pinned_client", priority_groups: ["g"] });
  for (let i = 0; i < 2; i++) pull("p", { group: "g" });
  await paste("priority_group");
}, { ignore: nats === undefined });

scenario("the remedies for MQTT and STAN clients can be pasted", async (fixture) => {
  const config =
    'mqtt { listen: "127.0.0.1:-1", max_queued_messages: 1 }, streaming { hb_interval: "100ms", hb_timeout: "100ms", hb_fail_count: 100000 }';
  const { server } = await serverInProcess(fixture, config);
  const { paste } = await operator(fixture, server.url);
  const device = await connectAsync(server.mqttUrl!, { clientId: `${ODD} 1`, clean: false });
  await device.subscribeAsync("t", { qos: 1 });
  await device.endAsync();
  await (await Tenant.connect(fixture, server.url, {})).request("$MQTT.publish.t", "x");
  await paste("queue_full");
  const client = await fixture.client(server.url, "-me");
  await client.subscribe(ODD, { durable: "d", manualAcks: true });
  await client.publish(ODD, "x");
  client.abandon();
  await paste("client_silent");
  await paste("offline");
});

scenario("the remedy for a lost node can be pasted", async (fixture) => {
  const nodes = new Nodes(fixture);
  await nodes.start(() => "");
  const leader = await nodes.leader();
  const gate = (wait: string) =>
    fixture.launch(["cluster", "can-stop", "--wait", wait, "-s", leader.server.url]).exit();
  assert.equal(await gate("2m"), 0);
  await nodes.all.find((node) => node !== leader)!.server.stop();
  assert.equal(await gate("5s"), 3);
  await (await operator(fixture, leader.server.url)).paste("node_silent");
});
