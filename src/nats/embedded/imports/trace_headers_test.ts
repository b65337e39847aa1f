import assert from "node:assert/strict";
import { traceIn } from "./trace_headers.ts";

const TRACE = "80f198ee56343ba864fe8b2a57d3eff7";

Deno.test("tracing headers ask for sampling or decline it", () => {
  const cases: [Record<string, string>, boolean][] = [
    [{}, false],
    [{ "Other": "1" }, false],
    [{ "Uber-Trace-Id": "0:0:0:0" }, false],
    [{ "Uber-Trace-Id": "0:0:0:00" }, false],
    [{ "Uber-Trace-Id": "0:0:0:1" }, true],
    [{ "Uber-Trace-Id": "0:0:0:01" }, true],
    [{ "Uber-Trace-Id": "0:0:0:5", "Uberctx-X": "y" }, true],
    [{ "Uber-Trace-Id": "0:0:1" }, false],
    [{ "X-B3-Sampled": "1" }, true],
    [{ "X-B3-Sampled": "0" }, false],
    [{ "X-B3-Traceid": TRACE }, true],
    [{ "X-B3-Traceid": TRACE, "X-B3-Sampled": "0" }, false],
    [{ "X-B3-Traceid": TRACE, "X-B3-Sampled": "1" }, true],
    [{ "B3": "0" }, false],
    [{ "B3": "0-0-0-0" }, false],
    [{ "B3": "0-0-0" }, false],
    [{ "B3": "0-0-1-0" }, true],
    [{ "B3": "0-0-d" }, true],
    [{ "B3": `${TRACE}-e457b5a2e4d86bd1-1-05e3ac9a4f6e3b90` }, true],
    [{ "Traceparent": `00-${TRACE}-00f067aa0ba902b7-01`, "Tracestate": "a=b" }, true],
    [{ "Traceparent": `00-${TRACE}-00f067aa0ba902b7-00` }, false],
  ];
  for (const [headers, isAsked] of cases) {
    const lines = Object.entries(headers).map(([name, value]) => `${name.toLowerCase()}: ${value}\r\n`);
    const found = traceIn(`NATS/1.0\r\n${lines.join("")}\r\n`);
    const expected = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, [value]]));
    assert.deepEqual(found, isAsked ? expected : undefined, JSON.stringify(headers));
  }
});

Deno.test("other headers are not reported", () => {
  assert.deepEqual(traceIn("NATS/1.0\r\nSecret: x\r\nB3: 1\r\nUberctx-Y: z\r\n\r\n"), { B3: ["1"] });
});
