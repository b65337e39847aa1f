import assert from "node:assert/strict";
import { Routes } from "./api_subjects.ts";

const NAME_COUNTS = {
  "INFO": [0, 0],
  "STREAM.NAMES": [0, 0],
  "STREAM.INFO": [1, 1],
  "STREAM.MSG": [1, 1],
  "STREAM.MSG.GET": [1, 1],
  "CONSUMER.INFO": [2, 2],
  "CONSUMER.MSG.NEXT": [2, 2],
  "DIRECT.GET": [1, Infinity],
};
const TOKENS = ["", "INFO", "INFOS", "STREAM", "NAMES", "MSG", "GE", "GET", "CONSUMER", "NEXT", "DIRECT"];

function expectedRoute(tokens: string[]) {
  for (let count = tokens.length; count > 0; count--) {
    const entry = Object.entries(NAME_COUNTS).find(([key]) => key === tokens.slice(0, count).join("."));
    if (entry === undefined) continue;
    const [operation, [min, max]] = entry, names = tokens.slice(count);
    return { operation, names, isWellFormed: names.length >= min! && names.length <= max! && !names.includes("") };
  }
}

Deno.test("a subject is routed to its longest operation, and only exact shapes are well formed", () => {
  const routes = new Routes(Object.fromEntries(Object.keys(NAME_COUNTS).map((key) => [key, key])));
  const check = (tokens: string[]) => {
    const subject = `$JS.API.${tokens.join(".")}`, expected = expectedRoute(tokens);
    assert.deepEqual(routes.find(subject, "$JS.API.".length), expected, subject);
    const isWorthMore = tokens.length < 3 || (expected !== undefined && tokens.length < 5);
    for (const token of !isWorthMore ? [] : tokens.length < 3 ? TOKENS : ["", "GET"]) check([...tokens, token]);
  };
  for (const token of TOKENS) check([token]);
});
