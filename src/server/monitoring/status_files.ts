/** The files of the status page. They load on first request, so that they do not delay start-up. */
import type { Page } from "../../protocol/json/json_page.ts";

/** Allows only the page's own resources, as a second defence against markup in names. */
const POLICY = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const TYPES = new Map([["css", "text/css"], ["js", "text/javascript"]]);

const files = new Map<string, () => Promise<{ readonly default: string }>>([
  ["/streaming/status.css", () => import("./page/status.css", { with: { type: "text" } })],
  ["/", () => import("./page/status.html", { with: { type: "text" } })],
  ["/streaming/status.js", () => import("./page/status.js", { with: { type: "text" } })],
  ["/streaming/status_address.js", () => import("./page/status_address.js", { with: { type: "text" } })],
  ["/streaming/status_changes.js", () => import("./page/status_changes.js", { with: { type: "text" } })],
  ["/streaming/status_charts.js", () => import("./page/status_charts.js", { with: { type: "text" } })],
  ["/streaming/status_columns.js", () => import("./page/status_columns.js", { with: { type: "text" } })],
  ["/streaming/status_connections.js", () => import("./page/status_connections.js", { with: { type: "text" } })],
  ["/streaming/status_console.js", () => import("./page/status_console.js", { with: { type: "text" } })],
  ["/streaming/status_consumer.js", () => import("./page/status_consumer.js", { with: { type: "text" } })],
  ["/streaming/status_dialog.js", () => import("./page/status_dialog.js", { with: { type: "text" } })],
  ["/streaming/status_editors.js", () => import("./page/status_editors.js", { with: { type: "text" } })],
  ["/streaming/status_effects.js", () => import("./page/status_effects.js", { with: { type: "text" } })],
  ["/streaming/status_live.js", () => import("./page/status_live.js", { with: { type: "text" } })],
  ["/streaming/status_messages.js", () => import("./page/status_messages.js", { with: { type: "text" } })],
  ["/streaming/status_mqtt.js", () => import("./page/status_mqtt.js", { with: { type: "text" } })],
  ["/streaming/status_payload.js", () => import("./page/status_payload.js", { with: { type: "text" } })],
  ["/streaming/status_problems.js", () => import("./page/status_problems.js", { with: { type: "text" } })],
  ["/streaming/status_reader.js", () => import("./page/status_reader.js", { with: { type: "text" } })],
  ["/streaming/status_session.js", () => import("./page/status_session.js", { with: { type: "text" } })],
  ["/streaming/status_settings.js", () => import("./page/status_settings.js", { with: { type: "text" } })],
  ["/streaming/status_syntax.js", () => import("./page/status_syntax.js", { with: { type: "text" } })],
  ["/streaming/status_tabs.js", () => import("./page/status_tabs.js", { with: { type: "text" } })],
  ["/streaming/status_text.js", () => import("./page/status_text.js", { with: { type: "text" } })],
]);

/** Returns the page at `/` or one of its resources. The links in the HTML page `index` go into the footer. */
export async function statusFile(path: string, index = ""): Promise<Page | undefined> {
  const read = files.get(path);
  if (read === undefined) return undefined;
  const type = TYPES.get(path.slice(path.lastIndexOf(".") + 1)) ?? "text/html";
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
