import assert from "node:assert/strict";
import { natsHash } from "../../../protocol/accounts/account_hashes.ts";
import { sourceKey, type StreamConfig, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Stream } from "../../../streaming/mod.ts";
import {
  inheritedOrigins,
  natsConsumerNames,
  natsSourceHeaders,
  natsSourcesState,
  originSequences,
  resumedOrigin,
  SourcePositions,
} from "./source_positions.ts";

const [A, B] = ["a", "b"].map((filter_subject) => ({ name: "O", filter_subject })) as [StreamSource, StreamSource];
const PLAIN = { name: "P" };
const PLACE = { account: "", domain: "" };
const header = (value: string) => new TextEncoder().encode(`NATS/1.0\r\nNats-Stream-Source: ${value}\r\n\r\n`);
const configOf = (more: Partial<StreamConfig>) => ({ name: "S", subjects: [], ...more } as StreamConfig);

Deno.test("nats-server's consumer names depend on the place, and on the filter only if an origin is repeated", () => {
  const nameOf = natsConsumerNames(configOf({ sources: [A, B, PLAIN] }), PLACE);
  const id = natsHash("S $G");
  assert.deepEqual([PLAIN, A].map(nameOf), [`JS_SRC_${natsHash(id)}`, `JS_SRC_${natsHash(`${id} O a >`)}`]);
  const ofMirror = natsConsumerNames(configOf({ mirror: A }), { account: "X", domain: "hub" });
  assert.equal(ofMirror(A), `JS_MIRROR_${natsHash("S X hub")}`);
});

Deno.test("an imported source without a position resumes at the last message, if it had begun", () => {
  const sinceOf = (more: Partial<StreamConfig>, lastTime = 2_000_000_000n, positions = new Map<string, number>()) =>
    inheritedOrigins(configOf(more), PLACE, positions, lastTime)[0]?.since;
  const [time, late] = ["1970-01-01T00:00:02Z", { ...PLAIN, opt_start_seq: 7 }];
  for (const more of [{ sources: [PLAIN, A] }, { sources: [late] }, { mirror: PLAIN }]) {
    assert.equal(sinceOf(more), time);
  }
  const others = [{ sources: [late, A] }, { sources: [late], subjects: ["s"] }, {
    sources: [{ ...PLAIN, opt_start_time: time }],
  }];
  for (const more of others) assert.equal(sinceOf(more), undefined);
  assert.equal(sinceOf({ sources: [PLAIN] }, 0n), undefined);
  assert.equal(sinceOf({ sources: [PLAIN] }, 1n, new Map([["P", 1]])), undefined);
  const stream = { inherited: [{ key: "P", since: time }] } as unknown as Stream;
  assert.deepEqual([resumedOrigin(stream, late), resumedOrigin(stream, A)], [{ ...PLAIN, opt_start_time: time }, A]);
});

Deno.test("a header of either server names its source and a positive sequence", () => {
  const sequenceIn = originSequences(A);
  for (const value of [`${sourceKey(A)} 3`, "O 3", "O 3 a > subject"]) assert.equal(sequenceIn(header(value)), 3);
  for (const value of ["O 3 b >", "O 0", "O x", "P 3"]) assert.equal(sequenceIn(header(value)), undefined);
});

Deno.test("a saved position counts unless a later message has one, or the stream has lost its end", () => {
  const found = new SourcePositions([A, B, { name: "O" }]);
  for (const [i, value] of ["O 3 a >", "O 4 b >", "O 5", "other"].entries()) found.take(i + 1, header(value));
  const positions = (upTo: number, saved = 9) => {
    const all = found.positions(4, { upTo, positions: [["O a >", saved], ["O b >", saved]] });
    return [sourceKey(A), sourceKey(B), "O"].map((key) => all.get(key));
  };
  assert.deepEqual([positions(1), positions(4), positions(5), positions(4, 0)], [
    [9, 4, 5],
    [9, 9, 5],
    [3, 4, 5],
    [3, 4, 5],
  ]);
});

Deno.test("a backup has the positions and the headers in nats-server's form", () => {
  const stateOf = (position: number) =>
    natsSourcesState(
      { config: configOf({ sources: [A, B] }), origins: new Map([[sourceKey(A), position]]) } as Stream,
      7,
    );
  assert.deepEqual([stateOf(3), stateOf(0)], [{ upTo: 7, positions: [["O a >", 3]] }, undefined]);
  const rewrite = natsSourceHeaders([A, PLAIN]);
  const subject = new TextEncoder().encode("a");
  assert.deepEqual(rewrite(header(`${sourceKey(A)} 3`), subject), header("O 3 a > a"));
  assert.deepEqual(rewrite(header("P 3"), subject), header("P 3"));
});
