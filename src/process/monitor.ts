/** The monitoring listener: one HTTP server for the pages of NATS and of streaming. */
import { cleanPath, type NatsOptions } from "../config/mod.ts";
import type { Clock } from "../ports/clock.ts";
import type { Files } from "../ports/files.ts";
import type { Log } from "../ports/log.ts";
import { NetworkFailed } from "../ports/network.ts";
import { hostPort } from "../protocol/addresses.ts";
import { StartFailed } from "../protocol/errors.ts";
import { listenFailure, readTextFile } from "../compose/mod.ts";
import { isAnyHost } from "../system/mod.ts";
import { type HttpRequest, type HttpResponse, serveHttp } from "../system/network/http.ts";
import type { PageLogin } from "./page_login.ts";
import { type Pages, type SharedPage, SharedPages } from "./shared_pages.ts";

/** What the listener needs from the process. */
export interface MonitorContext {
  readonly clock: Clock;
  readonly files: Files;
  readonly log: Log;
  /** Whether the NATS server is embedded. The listener's address is logged only then. */
  readonly embedded: boolean;
  /** Creates the sign-in handler of the status page. Absent: sign-in is disabled. */
  readonly login?: ((isSecure: boolean) => PageLogin) | undefined;
}

/** An open monitoring listener. */
export interface Monitor {
  readonly url: string;
  /** Switches to a changed certificate. Rejects with StartFailed, and keeps the previous one then. */
  reload(nats: NatsOptions): Promise<void>;
  close(): Promise<void>;
}

/** Opens the listener that the options ask for. Rejects with StartFailed. */
export async function startMonitor(
  nats: NatsOptions,
  pages: Pages,
  { clock, files, log, embedded, login: openLogin }: MonitorContext,
): Promise<Monitor> {
  if (nats.httpPort !== 0 && nats.httpsPort !== 0) {
    throw new StartFailed(`can't specify both HTTP (${nats.httpPort}) and HTTPs (${nats.httpsPort}) ports`);
  }
  const isSecure = nats.httpsPort !== 0;
  const asked = isSecure ? nats.httpsPort : nats.httpPort;
  let tls = isSecure ? tlsFiles(nats, files) : undefined;
  if (isSecure && (nats.tls?.needsTls13 === true || (nats.tls?.cipherSuites ?? []).length > 0)) {
    log.warn(
      `"min_version" and "cipher_suites" do not apply to the HTTPS port: it accepts TLS 1.2 with any AEAD suite`,
    );
  }
  const port = asked === -1 ? 0 : asked;
  const shared = new SharedPages(pages, clock);
  const login = openLogin?.(isSecure);
  const onClosed = ({ message }: Error) => log.error(`The monitoring port is closed for a second: ${message}`);
  const open = (port: number) =>
    serveHttp(
      { host: nats.httpHost, port, onClosed, ...(tls === undefined ? {} : { tls }) },
      (request) => login?.handle(request) ?? respond(request, shared.page),
    );
  try {
    let server = await open(port);
    if (embedded) {
      log.notice(`Starting ${isSecure ? "https" : "http"} monitor on ${hostPort(nats.httpHost, server.address.port)}`);
    }
    const scheme = isSecure ? "https" : "http";
    return {
      url: `${scheme}://${hostPort(shownHost(nats.httpHost), server.address.port)}`,
      async reload(changed) {
        login?.reload(changed);
        const before = tls;
        const now = before && tlsFiles(changed, files);
        if (before?.certificate === now?.certificate && before?.key === now?.key) return;
        const { address } = server;
        // The runtime's web server cannot change its certificate, so a new one takes over the port.
        await server.close();
        tls = now;
        try {
          server = await open(address.port);
        } catch (error) {
          tls = before;
          server = await open(address.port);
          throw new StartFailed(`the monitoring pages keep their certificate: ${(error as Error).message}`);
        }
      },
      close: () => {
        login?.close();
        return server.close();
      },
    };
  } catch (error) {
    if (!(error instanceof NetworkFailed)) throw error;
    const reason = listenFailure(nats.httpHost, asked, error);
    throw new StartFailed(`Can't start monitoring: can't listen to the monitor port: ${reason}`, 1, {
      cause: error,
      isWholeLine: true,
    });
  }
}

/** Returns a dialable host for a wildcard address. */
function shownHost(host: string): string {
  return isAnyHost(host) ? "127.0.0.1" : host;
}

function tlsFiles(nats: NatsOptions, files: Files): { certificate: string; key: string } {
  if (nats.tls === undefined || nats.tls.certFile === "" || nats.tls.keyFile === "") {
    throw new StartFailed("Can't start monitoring: TLS cert and key required for HTTPS", 1, { isWholeLine: true });
  }
  return {
    certificate: readTextFile(files, nats.tls.certFile, "certificate"),
    key: readTextFile(files, nats.tls.keyFile, "key"),
  };
}

/** Responds with a page, a redirect to the cleaned path, or 404. */
export async function respond(
  { path, query, address, agent }: HttpRequest,
  pages: Pages<SharedPage>,
): Promise<HttpResponse> {
  const bare = cleanPath(`/${path}`);
  const cleaned = path.endsWith("/") && bare !== "/" ? `${bare}/` : bare;
  if (cleaned !== path) {
    const search = query.toString();
    const location = search === "" ? cleaned : `${cleaned}?${search}`;
    const headers = { "Location": location, "Content-Type": "text/html; charset=utf-8" };
    return { status: 301, headers, body: `<a href="${attribute(location)}">Moved Permanently</a>.\n\n` };
  }
  // Kubernetes liveness probes often use this path, but a restart fixes neither a full disk nor a lost quorum.
  if (agent?.startsWith("kube-probe/") === true) query.set("live", "1");
  return await pages(path, query, address) ?? {
    status: 404,
    headers: { "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff" },
    body: "404 page not found\n",
  };
}

function attribute(text: string): string {
  return text.replace(/[<>&"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
