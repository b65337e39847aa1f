/** The files of the status page. They load on first request, so that they do not delay start-up. */
import type { Page } from "../../protocol/json/json_page.ts";

/** Allows only the page's own resources, as a second defence against markup in names. */
const POLICY = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const files = new Map<string, readonly [type: string, read: () => Promise<{ readonly default: string }>]>([
  ["/", ["text/html", () => import("./page/status.html", { with: { type: "text" } })]],
  ["/streaming/status.css", ["text/css", () => import("./page/status.css", { with: { type: "text" } })]],
  ["/streaming/status.js", ["text/javascript", () => import("./page/status.js", { with: { type: "text" } })]],
  [
    "/streaming/status_console.js",
    ["text/javascript", () => import("./page/status_console.js", { with: { type: "text" } })],
  ],
  [
    "/streaming/status_columns.js",
    ["text/javascript", () => import("./page/status_columns.js", { with: { type: "text" } })],
  ],
  [
    "/streaming/status_messages.js",
    ["text/javascript", () => import("./page/status_messages.js", { with: { type: "text" } })],
  ],
  [
    "/streaming/status_problems.js",
    ["text/javascript", () => import("./page/status_problems.js", { with: { type: "text" } })],
  ],
  ["/streaming/status_mqtt.js", ["text/javascript", () => import("./page/status_mqtt.js", { with: { type: "text" } })]],
  ["/streaming/status_text.js", ["text/javascript", () => import("./page/status_text.js", { with: { type: "text" } })]],
]);

/** Returns the page at `/` or one of its resources. The links in the HTML page `index` go into the footer. */
export async function statusFile(path: string, index = ""): Promise<Page | undefined> {
  const file = files.get(path);
  if (file === undefined) return undefined;
  const [type, read] = file;
  const { default: text } = await read();
  return {
    status: 200,
    headers: {
      "Content-Type": `${type}; charset=utf-8`,
      "Content-Security-Policy": POLICY,
      "Referrer-Policy": "no-referrer",
      "X-Content-Type-Options": "nosniff",
      "Cache-Control": "no-cache",
    },
    body: path === "/" ? text.replace("<!--links-->", () => linksOf(index)) : text,
  };
}

function linksOf(index: string): string {
  const links = index.match(/<a href="[^"]*">[^<]*<\/a>/g) ?? [];
  return links.length === 0
    ? ""
    : `<p>\n        <span>NATS</span>\n${links.map((link) => `        ${link}`).join("\n")}\n      </p>`;
}
