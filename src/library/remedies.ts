/** Remedies, in the library's terms, for start-up errors whose text has none. */
import type { Options } from "../config/mod.ts";

const remedies: readonly [refusal: RegExp, remedy: (options: Options) => string][] = [
  [
    /invalid subject$/,
    ({ streaming }) => `"cluster_id" is "${streaming.clusterId}"; give one without blanks and wildcards`,
  ],
  [/^malformed url/, () => 'give "nats_server" as "nats://host:port"'],
  [
    /no servers available/,
    ({ streaming }) => `start one at ${withoutSecret(streaming.natsServer)} or correct "nats_server"`,
  ],
  [/root directory must be specified$/, () => 'give it as "dir"'],
  [/not supported with \w+ store type$/, () => 'give "store" as "file", and "dir"'],
  [/stores supported in FT mode$/, () => 'give "store" as "file", and "dir"'],
  [/certificate must be present/, () => 'give its file as "tlscert"'],
  [/private key must be present/, () => 'give its file as "tlskey"'],
  [/key required$/, () => 'give "encryption_key"'],
  [
    /cipher not supported$/,
    ({ streaming }) => `"encryption_cipher" is "${streaming.encryptionCipher}"; give AES or CHACHA`,
  ],
  [/out of range/, () => "give a port between 1 and 65535, or 0 for a free one"],
  [/address already in use/, () => "give another port, or 0 for a free one"],
];

/** Appends the remedy, if one is known. */
export function withRemedy(refusal: string, options: Options): string {
  const found = remedies.find(([pattern]) => pattern.test(refusal));
  return found === undefined ? refusal : `${refusal}: ${found[1](options)}`;
}

function withoutSecret(urls: string): string {
  return urls.replaceAll(/\/\/[^/@,]*@/g, "//");
}
