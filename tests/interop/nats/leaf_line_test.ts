/**
 * A shop and its office, joined by a 1 Mbit/s link that drops excess traffic and is cut for some seconds. Needs Linux,
 * root and iproute2; prints a notice and skips otherwise.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { eventually } from "../../support/deadline.ts";
import { Hosts, networkScenario } from "../../support/processes/hosts.ts";
import { serverCommand, sourceCommand } from "../../support/processes/server_process.ts";

const CUT = 4_000;
const LINE = ["root", "tbf", "rate", "1mbit", "burst", "32k", "latency", "50ms"];
const MESSAGE = "x".repeat(1_000);

networkScenario(
  import.meta.url,
  "a shop works on while its line to the office loses packets, or is cut",
  async (fixture) => {
    const hosts = await Hosts.make(["office", "shop"]);
    const start = async (name: string, config: string) => {
      Deno.writeTextFileSync(`${fixture.folder}/${name}.conf`, config);
      await fixture.launch(["-c", `${name}.conf`], { command: hosts.command(name, serverCommand()) }).ready();
    };
    await start("office", "leafnodes { port: 7422 }\nstreaming { id: office }");
    const url = `nats-leaf://${hosts.address("office")}:7422`;
    await start("shop", `leafnodes { remotes: [{ url: "${url}" }] }\nstreaming { id: test-cluster }`);
    const [program = "", ...args] = hosts.command("shop", ["tc", "qdisc", "add", "dev", "eth0", ...LINE]);
    assert.ok((await new Deno.Command(program, { args }).output()).success);

    const script = fileURLToPath(new URL("../../support/processes/lone_publisher.ts", import.meta.url));
    const seller = [...sourceCommand().slice(0, -1), script, "nats://127.0.0.1:4222", "seller", "orders"];
    const { lines } = fixture.launch([], { command: hosts.command("shop", seller) });
    const acked = () => lines.filter((line) => line.startsWith("acked ")).map((line) => Number(line.split(" ")[1]));

    const office = `nats://${hosts.address("office")}:4222`;
    const connected = () => fixture.client(office, "buyer", { clusterId: "test-cluster" }).catch(() => undefined);
    const buyer = await eventually(connected, "the shop");
    const begun = performance.now();
    const filled = await buyer.subscribe("stock");
    await Promise.all(Array.from({ length: 200 }, () => buyer.publish("stock", MESSAGE)));
    await filled.takeDistinct(200);
    const crossed = performance.now() - begun;

    const news = await buyer.subscribe("orders", { start: "first" });
    const cutAt = Date.now();
    await hosts.plug("shop", false);
    await new Promise((resolve) => setTimeout(resolve, CUT));
    await hosts.plug("shop", true);
    const healedAt = Date.now();
    const during = acked().filter((time) => time > cutAt && time < healedAt);
    await news.takeDistinct(acked().length);
    const longest = Math.max(...[...during, healedAt].map((time, i) => time - (during[i - 1] ?? cutAt)));
    console.log(
      `200 kB there and back took ${crossed.toFixed()} ms; without the line ${during.length} orders were stored, with ` +
        `${longest} ms between two at most; the office had them ${Date.now() - healedAt} ms after it was back`,
    );
    assert.ok(during.length > 20 && longest < 1_000);
  },
);
