/** The problems and the leaf nodes on the status page of a hub, in a real browser. */
import assert from "node:assert/strict";
import { BrowserPage, hasBrowser } from "../../support/processes/browser.ts";
import { eventually } from "../../support/deadline.ts";
import { freePorts } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";

const SCREENSHOTS = Deno.env.get("STATUS_PAGE_SCREENSHOTS");
const ABSENT = ["a", "b", "c", "d", "e", "f", "<b>"];

scenario("a hub lists its leaf nodes, and shows one problem per line", async (fixture) => {
  const [leafPort, monitorPort] = freePorts(2);
  const sources = ["shop", ...ABSENT].map((domain) => `{ name: OUTBOX, external: { api: "$JS.${domain}.API" } }`);
  const start = (name: string, config: string) => {
    Deno.writeTextFileSync(`${fixture.folder}/${name}.conf`, config);
    return fixture.launch(["-c", `${name}.conf`, "-cid", name, "-sd", name, "-a", "127.0.0.1", "-p", "-1"]).ready();
  };
  await start(
    "hub",
    `http: ${monitorPort}, leafnodes { listen: "127.0.0.1:${leafPort}" }, mqtt { port: -1 }
    jetstream { domain: hub, streams { ALL { sources: [${sources}] } } }`,
  );
  await start(
    "shop",
    `jetstream { domain: shop, streams { OUTBOX {} } }, leafnodes { remotes: [{ url: "nats-leaf://127.0.0.1:${leafPort}" }] }`,
  );
  for (const look of [{ width: 390, height: 740 }, { width: 1280, height: 800 }]) {
    const page = await BrowserPage.open(`http://127.0.0.1:${monitorPort}/#leaves`, look);
    try {
      const all = (selector: string, value: string) =>
        page.evaluate(`[...document.querySelectorAll(${JSON.stringify(selector)})].map((each) => ${value})`);
      const isSettled = async () => `${await all("#health", "each.innerText")}` === "7 problems need attention";
      await eventually(async () => await isSettled() || undefined, "the problems of the absent edge hosts");
      if (SCREENSHOTS) Deno.writeFileSync(`${SCREENSHOTS}/leaves-${look.width}.png`, await page.screenshot());
      assert.deepEqual(await all("#first-problems details", "each.offsetHeight < 32"), Array(5).fill(true));
      assert.deepEqual(await all("#more-problems > summary", "each.innerText"), ["2 more"]);
      const rows = await all("#rows tr", "each.innerText") as string[];
      assert.match(rows[0]!, /<b>[^]*disconnected[^]*no responders/);
      assert.match(rows.at(-1)!, /shop[^]*\bconnected[^]*127\.0\.0\.1/);
      assert.deepEqual(await all("#tabs a[href$=connections] span:first-child", "each.innerText"), ["0"]);
      assert.deepEqual(await all("html, #lists", "each.scrollWidth <= each.clientWidth"), [true, true]);
      assert.deepEqual(page.complaints, []);
    } finally {
      await page.close();
    }
  }
}, { ignore: !hasBrowser });
