/** Connects to NATS as a given user, so that NATS checks the password and enforces the permissions. */
import type { Options } from "../config/mod.ts";
import type { UserConnection } from "./plugins/external_nats.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { System } from "./registry.ts";

export type { UserConnection };

export interface UserLogin {
  readonly user: string;
  readonly password: string;
}

/** Returns `undefined` if NATS refuses the user. Rejects with StartFailed if NATS is unreachable. */
export async function connectAsUser(
  options: Options,
  { user, password }: UserLogin,
  system: System,
): Promise<UserConnection | undefined> {
  // Empty credentials would fall back to the server's own login.
  if (user === "" || password === "") return undefined;
  const { connectUserBeside } = await import("./plugins/external_nats.ts");
  const { nats, streaming } = options;
  const own = { username: "", password: "", token: "", credentials: "", nkeySeedFile: "" };
  const natsServer = streaming.natsServer.replaceAll(/\/\/[^/,]*@/g, "//");
  const asUser = {
    ...options,
    nats: { ...nats, user, password, token: "" },
    streaming: { ...streaming, ...own, natsServer },
  };
  try {
    return await connectUserBeside(asUser, "status-page", system);
  } catch (error) {
    const { code } = (error as { cause?: { code?: unknown } }).cause ?? {};
    if (error instanceof StartFailed && code === "AUTHORIZATION") return undefined;
    throw error;
  }
}
