/** The limits of a stream that discards new messages, for single messages and for atomic batches. */
import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";

/** The size of a message of the tests, with these header lines. */
function sizeWith(...lines: string[]): number {
  const driver = new StreamDriver({ allow_atomic: true });
  driver.add({ subject: "a.a", lines });
  return driver.own.stream.contents.bytes;
}

function refusalOf(driver: StreamDriver, ...published: Parameters<StreamDriver["add"]>): string {
  const outcome = driver.add(...published);
  const why = outcome.kind === "published" ? outcome.unstored?.at(-1)?.why : undefined;
  return why !== undefined && "description" in why ? why.description : "";
}

Deno.test("a message is taken up to each limit, and a limit of 0 is none", () => {
  const size = sizeWith();
  const cases: [object, string, RegExp][] = [
    [{ max_msgs: 0, max_bytes: 0, max_msgs_per_subject: 0, discard_new_per_subject: true }, "a.a", /^$/],
    [{ max_msgs: 3 }, "a.a", /^$/],
    [{ max_msgs: 2 }, "a.a", /maximum messages exceeded/],
    [{ max_bytes: 3 * size }, "a.a", /^$/],
    [{ max_bytes: 3 * size - 1 }, "a.a", /maximum bytes/],
    [{ max_msgs_per_subject: 1, discard_new_per_subject: true }, "a.a", /per subject/],
    [{ max_msgs_per_subject: 1, max_msgs: 2, max_bytes: 2 * size }, "a.a", /^$/],
    [{ max_msgs_per_subject: 1, max_msgs: 2 }, "a.c", /maximum messages exceeded/],
  ];
  for (const [limits, subject, expected] of cases) {
    const driver = new StreamDriver({ discard: "new" });
    driver.add("a.a", "a.b");
    Object.assign(driver.own.stream.config, limits);
    assert.match(refusalOf(driver, subject), expected, JSON.stringify(limits));
  }
});

Deno.test("an atomic batch is checked as a whole, and stores nothing if one of its messages is refused", () => {
  const [first, last] = [["Nats-Batch-Id: b"], ["Nats-Batch-Id: b", "Nats-Batch-Commit: 1"]];
  const size = sizeWith() + sizeWith(...first) + sizeWith(...last);
  const cases: [object, string[], string[], RegExp][] = [
    [{ max_msgs: 3, max_bytes: size, max_msgs_per_subject: 3, discard_new_per_subject: true }, [], [], /^$/],
    [{ max_msgs: 0, max_bytes: 0 }, [], [], /^$/],
    [{ max_msgs: 2 }, [], [], /maximum messages exceeded/],
    [{ max_bytes: size - 1 }, [], [], /maximum bytes/],
    [{ max_msgs_per_subject: 2, discard_new_per_subject: true }, [], [], /per subject/],
    [{}, ["Nats-Msg-Id: x"], ["Nats-Msg-Id: x"], /duplicate/],
    [{}, ["Nats-Expected-Last-Sequence: 1"], [], /^$/],
    [{}, [], ["Nats-Expected-Last-Sequence: 2"], /wrong last sequence$/],
    [{}, [], ["Nats-Expected-Last-Sequence: 1"], /wrong last sequence: 2/],
    [{}, [], ["Nats-Expected-Last-Subject-Sequence: 1"], /wrong last sequence$/],
    [{}, [], ["Nats-Expected-Last-Msg-Id: x"], /unsupported header/],
    [{}, ["Nats-Rollup: all"], [], /^$/],
    [{}, [], ["Nats-Rollup: all"], /rollup all invalid/],
    [{}, [], ["Nats-Rollup: sub"], /rollup sub invalid/],
  ];
  for (const [limits, ofFirst, ofLast, expected] of cases) {
    const driver = new StreamDriver({ discard: "new", allow_atomic: true, allow_rollup_hdrs: true });
    driver.add("a.a");
    Object.assign(driver.own.stream.config, limits);
    const refusal = refusalOf(driver, { subject: "a.a", lines: [...first, ...ofFirst] }, {
      subject: "a.a",
      lines: [...last, ...ofLast],
    });
    assert.match(refusal, expected);
    assert.equal(driver.own.last, refusal === "" ? 3 : 1);
  }
});
