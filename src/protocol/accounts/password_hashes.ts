/** The formats of hashed passwords: bcrypt, and the two that `mosquitto_passwd` writes. */

const BCRYPT = /^\$2[abxy]\$\d{2}\$.{53}$/;
/** `$6$salt$digest` and `$7$rounds$salt$digest`, in Base64. The limit on rounds keeps a login below a few seconds. */
const MOSQUITTO = /^\$(?:6|7\$([1-9]\d{0,6}))\$([A-Za-z0-9+/]{4,}={0,2})\$([A-Za-z0-9+/]{86}==)$/;
/** The identifiers of crypt(3), htpasswd and the PHC string format, with at least a salt and a digest after them. */
const ANY_HASH = /^(\$(?:[1567y]|2[abxy]?|apr1|argon2(?:id|i|d)|scrypt|pbkdf2[\w-]*)\$).*\$.{16,}$/;

export interface MosquittoHash {
  /** The rounds of PBKDF2 with SHA-512; `undefined` for one SHA-512 of the password and the salt. */
  readonly rounds: number | undefined;
  /** In Base64. */
  readonly salt: string;
  readonly digest: string;
}

export function parseMosquittoHash(text: string): MosquittoHash | undefined {
  const [, rounds, salt, digest] = MOSQUITTO.exec(text) ?? [];
  if (salt === undefined || digest === undefined) return undefined;
  return { rounds: rounds === undefined ? undefined : Number(rounds), salt, digest };
}

/** Whether a configured password or token is a hash that can be verified. */
export function isHash(configured: string | undefined): boolean {
  return configured !== undefined && (BCRYPT.test(configured) || MOSQUITTO.test(configured));
}

/** Returns why a configured secret is unusable: it is a hash that cannot be verified, whose text must not log in. */
export function refusalOfHash(configured: string): string | undefined {
  const format = isHash(configured) ? undefined : ANY_HASH.exec(configured)?.[1];
  return format && `is a damaged or unsupported hash (${format}): use bcrypt, or "mosquitto_passwd -H sha512-pbkdf2"`;
}
