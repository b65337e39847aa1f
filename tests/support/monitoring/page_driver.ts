/** Reads and operates the status page by its visible texts, as a user does. */
import assert from "node:assert/strict";
import { eventually } from "../deadline.ts";
import type { BrowserPage } from "../processes/browser.ts";

/** A folder that receives a screenshot of each checked view. */
export const SCREENSHOTS: string | undefined = Deno.env.get("STATUS_PAGE_SCREENSHOTS");

/** An open dialog makes the rest of the page inert. */
const SCOPE = `(document.querySelector("dialog[open]") ?? document.body)`;

export function driverOf(page: BrowserPage) {
  const text = () => page.evaluate(`${SCOPE}.innerText`) as Promise<string>;
  const until = (expression: string, what: string) =>
    eventually(async () => await page.evaluate(expression) === true || undefined, what).catch(async (cause) => {
      throw new Error(`the page lacks "${what}": ${await text()}\n${page.complaints.slice(-2)}`, { cause });
    });
  const on = (selector: string, test: string, act: string, what: string) =>
    until(
      `(() => {
        const it = [...${SCOPE}.querySelectorAll("${selector}")].find((it) => it.checkVisibility() && ${test});
        if (it) { ${act} }
        return it !== undefined;
      })()`,
      what,
    );
  const press = (name: string) =>
    on(
      "button:enabled, a, summary",
      `(it.ariaLabel ?? it.firstChild.textContent) === ${JSON.stringify(name)}`,
      "it.click()",
      name,
    );
  const fill = async (values: Readonly<Record<string, string>>) => {
    for (const [label, value] of Object.entries(values)) {
      const test = `(it.ariaLabel ?? it.labels[0].firstChild.textContent).startsWith(${JSON.stringify(label)})`;
      const act = `it.value = ${JSON.stringify(value)};
        for (const name of ["input", "change"]) it.dispatchEvent(new Event(name, { bubbles: true }));`;
      await on("input, textarea, select", test, act, label);
    }
  };
  const shows = async (...texts: string[]) => {
    for (const text of texts) await until(`${SCOPE}.innerText.includes(${JSON.stringify(text)})`, text);
  };
  /** Submits the dialog, and waits until it has succeeded. */
  const confirm = async (name: string) => {
    await until(`document.querySelector("dialog").open`, "a dialog");
    await press(name);
    await until(`!document.querySelector("dialog").open`, `the success of ${name}`);
  };
  return {
    ...{ text, until, press, fill, shows, confirm },
    lacks: (text: string) => until(`!${SCOPE}.innerText.includes(${JSON.stringify(text)})`, `the end of ${text}`),
    go: (hash: string) => page.evaluate(`location.hash = ${JSON.stringify(hash)}`),
    async signIn(User: string, Password: string) {
      await press("Sign in");
      await fill({ User, Password });
      await confirm("Sign in");
      await shows("Sign out");
    },
    /** Checks that the view fits the screen and that no user text became an element. */
    async check(name: string) {
      const { width, dark } = page.look;
      if (SCREENSHOTS) {
        Deno.writeFileSync(`${SCREENSHOTS}/${name}-${width}-${dark ? "dark" : "light"}.png`, await page.screenshot());
      }
      const fits = `document.documentElement.scrollWidth <= ${width} &&
        [lists, tabs].every((each) => each.scrollWidth <= each.clientWidth)`;
      assert.ok(await page.evaluate(fits), `${name} is too wide`);
      assert.equal(await page.evaluate(`document.querySelectorAll("img, b, #lists svg, dialog svg").length`), 0, name);
    },
  };
}

export type Driver = ReturnType<typeof driverOf>;
