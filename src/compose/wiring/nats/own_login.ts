/**
 * The login of this process's own connections to the embedded server. As in the Go server, they log in like any
 * client.
 */
import type { Options } from "../../../config/mod.ts";
import { isHash, type OwnLogin } from "../../../nats/embedded/mod.ts";
import { StartFailed } from "../../../protocol/errors.ts";
import type { System } from "../../registry.ts";
import { optionalTextFile } from "../texts.ts";

/** Returns the credentials. The NATS flags, such as `-user`, take precedence over the streaming options. */
export async function ownLogin({ nats, streaming }: Options, { files, network }: System): Promise<OwnLogin> {
  const credentials = nats.operators.keys.length === 0
    ? undefined
    : optionalTextFile(files, streaming.credentials, "credentials");
  const nkeySeed = optionalTextFile(files, streaming.nkeySeedFile, "nkey seed");
  const sign = credentials !== undefined
    ? await signer({ credentials })
    : nkeySeed === undefined
    ? undefined
    : await signer({ nkeySeed });
  const [certificate] = network.certificates(
    optionalTextFile(files, streaming.tls.clientCert, "client certificate") ?? "",
  );
  return {
    ...(certificate === undefined ? {} : { certificate }),
    // The streaming server provides JetStream, so it must be in an account that enables it.
    homes: nats.jetstream ? nats.accounts.filter((account) => account.jetstream).map(({ name }) => name) : [],
    respond(nonce) {
      const { nkey = "", sig = "", jwt = "" } = (sign?.(nonce) ?? {}) as Partial<
        Record<"nkey" | "sig" | "jwt", string>
      >;
      return {
        // A hash is not a credential, so only the streaming options can supply one then.
        user: isHash(nats.password) ? streaming.username : nats.user || streaming.username,
        password: isHash(nats.password) ? streaming.password : nats.password || streaming.password,
        token: isHash(nats.token) ? streaming.token : nats.token || streaming.token,
        ...{ nkey, jwt, signature: sig },
      };
    },
  };
}

/** Loads the nkey library lazily, because it is slow and rarely needed. Throws StartFailed for an invalid key. */
async function signer(
  keys: { readonly nkeySeed: string } | { readonly credentials: string },
): Promise<ReturnType<typeof import("../../../nats/client/mod.ts").keyAuthentication>> {
  const { keyAuthentication, NatsFailed } = await import("../../../nats/client/mod.ts");
  try {
    return keyAuthentication({ servers: [], name: "", ...keys });
  } catch (cause) {
    if (cause instanceof NatsFailed) throw new StartFailed(cause.message, 1, { cause });
    throw cause;
  }
}
