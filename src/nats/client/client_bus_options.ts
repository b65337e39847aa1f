/** Converts the options for an external NATS server to those of `@nats-io/nats-core`. */
import { messageOf } from "../../protocol/errors.ts";
import { type Auth, type ConnectionOptions, jwtAuthenticator, nkeyAuthenticator, nkeys } from "./library.ts";
import { NatsFailed } from "./errors.ts";
import { type KnownServer, ServerList } from "./server_list.ts";
import { parseServerUrl } from "./server_url.ts";
import { checkedTls, type ClientTls } from "./tls_options.ts";

/** Where to connect, and with which credentials. */
export interface ClientBusOptions {
  /** URLs in order of preference; see {@link serverUrls}. Each may contain a user and password, or a token. */
  readonly servers: readonly string[];
  /** Shown by the NATS server's monitoring, e.g. `_NSS-test-cluster-send`. */
  readonly name: string;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  /** Content of a credentials file: a user JWT and its nkey seed. */
  readonly credentials?: string | undefined;
  /** Content of a file with a user nkey seed. */
  readonly nkeySeed?: string | undefined;
  /** Requires TLS. Without it, TLS is used if the server requires it, with the system's certificate authorities. */
  readonly tls?: ClientTls | undefined;
  /** The server is known to send INFO before any TLS, so silence only means that it is busy. */
  readonly isInfoFirst?: boolean | undefined;
  /** The limit on pending bytes, above which publishing is refused; 64 MiB by default. */
  readonly maxPending?: number | undefined;
  /** The milliseconds between two reconnect attempts; 250 by default. */
  readonly reconnectWait?: number | undefined;
}

/** {@link ClientBusOptions} as the bus needs them. */
export interface Link {
  readonly connection: ConnectionOptions;
  readonly servers: ServerList;
  readonly tls?: ClientTls;
}

/** The timeout of the whole handshake, including TCP and TLS, as in the Go client. */
const CONNECT_TIMEOUT = 4_000;

const RECONNECT_WAIT = 250;

/** Reads options; throws NatsFailed `BAD_URL` or `BAD_CREDENTIALS`. */
export function linkOf(options: ClientBusOptions): Link {
  const listed = options.servers.map(parseServerUrl);
  if (listed.length === 0) throw new NatsFailed("BAD_URL", "nats: no server URL is given");
  const servers = new ServerList(listed);
  const keys = keyAuthentication(options);
  const tls = options.tls ?? (listed.some((server) => server.secure) ? {} : undefined);
  const wait = options.reconnectWait ?? RECONNECT_WAIT;
  return {
    connection: {
      name: options.name,
      authenticator: (nonce) => {
        const server = servers.getCurrentServer();
        // As in the Go client, the URL's user takes precedence over an nkey, but not over a credentials file.
        const signed = server.login === undefined || options.credentials !== undefined;
        return { ...loginOf(server, options), ...(signed ? keys?.(nonce) : {}) } as Auth;
      },
      ignoreAuthErrorAbort: true,
      maxReconnectAttempts: -1,
      noAsyncTraces: true,
      reconnect: true,
      reconnectDelayHandler: () => wait,
      resolve: false,
      timeout: CONNECT_TIMEOUT,
    },
    servers,
    ...(tls === undefined ? {} : { tls: checkedTls(tls) }),
  };
}

/** The URL's user takes precedence over that in the options. */
function loginOf({ login }: KnownServer, options: ClientBusOptions): Record<string, string> {
  if (login !== undefined) {
    return "token" in login ? { auth_token: login.token } : { user: login.user, pass: login.password };
  }
  return {
    ...(options.user ? { user: options.user, pass: options.password ?? "" } : {}),
    ...(options.token ? { auth_token: options.token } : {}),
  };
}

/** Returns a function that signs a server's nonce with the configured key. Throws NatsFailed `BAD_CREDENTIALS`. */
export function keyAuthentication(options: ClientBusOptions): ((nonce?: string) => Auth) | undefined {
  if (options.credentials !== undefined) {
    const jwt = decorated(options.credentials, "JWT") ?? fail("nats: no user JWT found in the credentials file");
    const seed = seedIn(options.credentials) ?? fail("nats: no nkey seed found in the credentials file");
    return jwtAuthenticator(jwt, checkedSeed(seed));
  }
  if (options.nkeySeed !== undefined) {
    const seed = seedIn(options.nkeySeed) ?? fail("nats: no nkey seed found");
    return nkeyAuthenticator(checkedSeed(seed));
  }
  return undefined;
}

/** Returns the line after `-----BEGIN … <what>-----`. */
function decorated(text: string, what: string): string | undefined {
  return new RegExp(`-{3,}[^\\n]*BEGIN[^\\n]*${what}[^\\n]*-{3,}\\s*\\n\\s*(\\S+)`, "i").exec(text)?.[1];
}

function seedIn(text: string): string | undefined {
  return decorated(text, "SEED") ?? /^\s*(S[A-Z2-7]{20,})\s*$/m.exec(text)?.[1];
}

function checkedSeed(seed: string): Uint8Array {
  const bytes = new TextEncoder().encode(seed);
  try {
    if (nkeys.fromSeed(bytes).getPublicKey().startsWith("U")) return bytes;
  } catch (cause) {
    throw new NatsFailed("BAD_CREDENTIALS", `nats: invalid nkey seed: ${messageOf(cause)}`, { cause });
  }
  return fail("nats: Not a valid nkey user seed");
}

function fail(message: string): never {
  throw new NatsFailed("BAD_CREDENTIALS", message);
}
