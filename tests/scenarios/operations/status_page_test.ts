/** The status page in a real browser, where this machine has one. */
import assert from "node:assert/strict";
import { BrowserPage, hasBrowser } from "../../support/processes/browser.ts";
import { eventually } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";

const MARKUP = `<svg"onload=alert(1)`;
const CHANNELS = 1_000;

scenario(
  "a thousand channels, on a phone and in the dark: names stay text, and nothing is cut off",
  async (fixture) => {
    const monitorPort = freePort();
    const { url } = await fixture.server(["-mc", "0", "-m", String(monitorPort)]);
    const client = await fixture.client(url, "me");
    const names = Array.from({ length: CHANNELS - 2 }, (_, i) => `channel.${i}`);
    await Promise.all([MARKUP, "long".repeat(40), ...names].map((name) => client.publish(name, "x")));
    await client.subscribe(MARKUP, {
      start: "first",
      durable: "<b",
      manualAcks: true,
      maxInFlight: 1,
      ackWaitMillis: 1_000,
    });
    const base = `http://127.0.0.1:${monitorPort}`;

    for (const look of [{ width: 360, height: 740, dark: true }, { width: 1280, height: 800 }]) {
      const page = await BrowserPage.open(`${base}/`, look);
      try {
        const shown = (count: number) =>
          eventually(
            async () => await page.evaluate(`document.querySelectorAll("#rows tr").length`) === count || undefined,
            `${count} rows`,
          );
        await shown(50);
        const text = await eventually(async () => {
          const text = await page.evaluate("document.body.innerText") as string;
          return text.includes("1 subscription is stalled") ? text : undefined;
        }, "the overdue ack");
        assert.ok(text.includes(MARKUP) && text.includes("of 1,000"), text);
        assert.equal(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), true);

        await page.evaluate(`{
        const search = document.getElementById("search");
        search.value = "channel.99";
        search.dispatchEvent(new Event("input", { bubbles: true }));
      }`);
        await shown(9);
        await page.evaluate(`location.hash = "subscriptions"`);
        await shown(1);
        assert.match(await page.evaluate("document.body.innerText") as string, /durable <b/);
        assert.deepEqual(page.complaints, []);
        assert.deepEqual([...page.origins], [base]);
      } finally {
        await page.close();
      }
    }
  },
  { ignore: !hasBrowser },
);
