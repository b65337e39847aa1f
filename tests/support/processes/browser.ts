/** Headless Chromium, driven through its debugging protocol. It can reach only this machine. */
import { eventually } from "../deadline.ts";
import { findProgram } from "./programs.ts";

const program = findProgram("chromium", { remedy: "Debian has it in its package chromium" });

/** Whether Chromium is installed. */
export const hasBrowser: boolean = program !== undefined;

const QUIET = [
  // Chromium does not start as root without this flag.
  ...(Deno.uid() === 0 ? ["--no-sandbox"] : []),
  ...["--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"],
  ...["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-extensions"],
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

export interface Look {
  readonly width: number;
  readonly height: number;
  readonly dark?: boolean;
}

interface Reply {
  readonly id?: number;
  readonly result?: { readonly result?: { readonly value?: unknown }; readonly data?: string };
  readonly method?: string;
  readonly params?: { readonly request?: { readonly url: string } };
}

export class BrowserPage {
  readonly #process: Deno.ChildProcess;
  readonly #profile: string;
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #count = 0;
  look: Look = { width: 0, height: 0 };
  /** Script errors, and dialogs that scripts opened. */
  readonly complaints: string[] = [];
  /** The origins that the page sent requests to. */
  readonly origins = new Set<string>();

  /** Opens a page; the browser ends with {@link close}. */
  static async open(url: string, look: Look): Promise<BrowserPage> {
    const profile = Deno.makeTempDirSync({ prefix: "browser-" });
    const process = new Deno.Command(program!, {
      args: [...QUIET, "--remote-debugging-port=0", `--user-data-dir=${profile}`, "about:blank"],
      stdout: "null",
      stderr: "null",
    }).spawn();
    const port = await eventually(() => readPort(profile), "the browser");
    // The debugging port opens before the first page exists.
    const { webSocketDebuggerUrl } = await eventually(async () => {
      const response = await fetch(`http://127.0.0.1:${port}/json/list`);
      const targets: { type: string; webSocketDebuggerUrl: string }[] = await response.json();
      return targets.find(({ type }) => type === "page");
    }, "the browser's page");
    const socket = new WebSocket(webSocketDebuggerUrl);
    await new Promise((resolve) => socket.onopen = resolve);
    const page = new BrowserPage(process, profile, socket);
    for (const domain of ["Runtime", "Log", "Page", "Network"]) await page.#send(`${domain}.enable`);
    await page.setLook(look);
    await page.#send("Page.navigate", { url });
    return page;
  }

  private constructor(process: Deno.ChildProcess, profile: string, socket: WebSocket) {
    this.#process = process;
    this.#profile = profile;
    this.#socket = socket;
    socket.onmessage = ({ data }) => this.#received(JSON.parse(data), data);
  }

  async setLook(look: Look): Promise<void> {
    const { width, height, dark } = this.look = look;
    await this.#send("Emulation.setDeviceMetricsOverride", {
      width,
      height,
      deviceScaleFactor: 1,
      mobile: width < 600,
    });
    const scheme = { name: "prefers-color-scheme", value: dark ? "dark" : "light" };
    await this.#send("Emulation.setEmulatedMedia", { features: [scheme] });
  }

  /** Evaluates an expression in the page. */
  async evaluate(expression: string): Promise<unknown> {
    const reply = await this.#send("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true });
    return reply.result?.result?.value;
  }

  /** Returns the viewport as a PNG file. */
  async screenshot(): Promise<Uint8Array> {
    const { result } = await this.#send("Page.captureScreenshot");
    return Uint8Array.from(atob(result!.data!), (character) => character.charCodeAt(0));
  }

  async close(): Promise<void> {
    void this.#send("Browser.close");
    await this.#process.status;
    this.#socket.close();
    // Chromium's child processes exit a little later.
    await eventually(() => removed(this.#profile) || undefined, "the end of the browser");
  }

  #send(method: string, params: object = {}): Promise<Reply> {
    const id = ++this.#count;
    return new Promise((resolve) => {
      this.#waiting.set(id, resolve);
      this.#socket.send(JSON.stringify({ id, method, params }));
    });
  }

  #received(reply: Reply, text: string): void {
    const { id, method = "", params } = reply;
    if (id !== undefined) this.#waiting.get(id)?.(reply);
    else if (method === "Network.requestWillBeSent") {
      const { protocol, origin } = new URL(params!.request!.url);
      // The browser's own icons, such as that of a date field, are data URLs.
      if (protocol !== "data:") this.origins.add(origin);
    } else if (
      /^(Runtime\.(consoleAPICalled|exceptionThrown)|Log\.entryAdded|Page\.javascriptDialogOpening)$/.test(method)
    ) {
      this.complaints.push(text.slice(0, 500));
    }
  }
}

function removed(folder: string): boolean {
  try {
    Deno.removeSync(folder, { recursive: true });
    return true;
  } catch {
    return false;
  }
}

function readPort(profile: string): string | undefined {
  try {
    return Deno.readTextFileSync(`${profile}/DevToolsActivePort`).split("\n")[0] || undefined;
  } catch {
    return undefined;
  }
}
