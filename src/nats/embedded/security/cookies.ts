/** Credentials from a browser's cookies, so that a script can connect without knowing them. */
import type { CredentialCookies } from "../embedded_nats_options.ts";
import type { Credentials } from "./admission.ts";

/** `cookies` is the Cookie header. Of several cookies with one name the last counts, as in the Go server. */
export function cookieCredentials(cookies: string, names: CredentialCookies): Partial<Credentials> {
  const values = new Map(
    cookies.split(";").map((cookie) => {
      const at = cookie.indexOf("=");
      return at < 0 ? ["", ""] : [cookie.slice(0, at).trim(), unquoted(cookie.slice(at + 1).trim())];
    }),
  );
  const found = Object.entries(names).flatMap(([field, name]) => {
    const value = values.get(name);
    return name === "" || value === undefined ? [] : [[field, value]];
  });
  return Object.fromEntries(found);
}

function unquoted(value: string): string {
  return /^".*"$/.test(value) ? value.slice(1, -1) : value;
}
