/** Keeps credentials that an auth callout service quotes out of the log. */
import type { Credentials } from "./admission.ts";

/** The service's own text follows this. */
export const SERVICE_ERROR = "Auth callout service returned an error: ";
/** A shorter secret can be part of a word by chance. */
const DISTINCT_LENGTH = 8;

/** A gap in a known text would reveal the secret, so the server's own text and the parts of words stay. */
export function withoutSecrets(reason: string, { password, token, jwt = "", signature }: Credentials): string {
  if (!reason.startsWith(SERVICE_ERROR)) return reason;
  const secrets = [jwt, signature, token, password].filter((secret) => secret !== "");
  return SERVICE_ERROR + secrets.reduce(withoutSecret, reason.slice(SERVICE_ERROR.length));
}

function withoutSecret(text: string, secret: string): string {
  const isWordAt = (at: number) => /[\p{L}\p{N}]/u.test(text[at] ?? "");
  return text.replaceAll(
    secret,
    (_, at: number) =>
      secret.length < DISTINCT_LENGTH && (isWordAt(at - 1) || isWordAt(at + secret.length)) ? secret : "[REDACTED]",
  );
}
