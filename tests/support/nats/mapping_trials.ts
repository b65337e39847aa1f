/** A table of subject mappings, and a check of it on any server. */
import assert from "node:assert/strict";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

export const TRIED_MAPPINGS = `mappings {
  plain: other
  "one.*": "won.$1"
  "two.*.*": "to.$2.{{wildcard(1)}}"
  "rest.>": "all.the.rest.>"
  "part.*.*": "bucket.{{partition(7,2,1)}}.$1.$2"
  "lost": [ { destination: lost, weight: 0 } ]
  "cluster": [ { destination: there, weight: 100, cluster: elsewhere } ]
  "all": [ { destination: everywhere, weight: 100% } ]
}
`;

/** Each subject and its mapped subject; `undefined` if the message is dropped. */
const TRIED_SUBJECTS: readonly (readonly [subject: string, mapped?: string])[] = [
  ["plain", "other"],
  ["plain.x", "plain.x"],
  ["one.a", "won.a"],
  ["one.a.b", "one.a.b"],
  ["two.a.b", "to.b.a"],
  ["rest.a.b.c", "all.the.rest.a.b.c"],
  ["part.foo.bar", "bucket.6.foo.bar"],
  ["part.1.3", "bucket.5.1.3"],
  ["lost"],
  ["cluster", "cluster"],
  ["all", "everywhere"],
  ["unmapped", "unmapped"],
];

export async function tryMappings(port: number): Promise<void> {
  const client = await RawNatsClient.connect(port);
  await client.ask(`${quietConnect()}SUB > 1\r\n`);
  const seen: (readonly [string, string?])[] = [];
  for (const [subject] of TRIED_SUBJECTS) {
    const response = await client.ask(`PUB ${subject} 1\r\nx\r\n`);
    const to = /^MSG (\S+) /.exec(response)?.[1];
    seen.push(to === undefined ? [subject] : [subject, to]);
  }
  await client.close();
  assert.deepEqual(seen, TRIED_SUBJECTS);
}
