/**
 * A lint rule: pure code takes time and randomness as arguments and is synchronous, and only `src/system/` calls the
 * operating system. Each message names the alternative.
 */
import { isForBrowsers, isPure, isTest, repositoryPath } from "./places.ts";

/** Forbidden in `cli.ts`, `mod.ts` and all of `src/` except `src/system/`. */
const systemNames: Readonly<Record<string, string>> = {
  "Deno": "a port in src/ports, implemented in src/system",
  "process": "what src/system/process.ts offers",
  "console": "a Log",
  "fetch": "a port in src/ports",
  "WebSocket": "a Network",
  "Worker": "one thread; what blocks is batched",
  "performance": "a Clock, or the `now` argument",
  "Date.now": "a Clock, or the `now` argument",
  "new Date()": "a Clock, or the `now` argument",
  "Math.random": "a Random",
  "crypto.getRandomValues": "a Random",
  "crypto.randomUUID": "a Random",
  "crypto.randomBytes": "a Random",
  "crypto.subtle": "the synchronous functions of node:crypto",
  "setTimeout": "Clock.wakeAt",
  "setInterval": "Clock.wakeAt",
  "setImmediate": "Clock.soon",
};

/** Additionally forbidden in pure files. */
const impureNames: Readonly<Record<string, string>> = {
  "Promise": "a return value, or an effect that the caller performs",
  "await": "a return value, or an effect that the caller performs",
  "async": "a return value, or an effect that the caller performs",
  "queueMicrotask": "an effect that the caller performs",
  "crypto": "bytes that the caller passes",
};

/** Returns what to use instead of `name` in this file, or `undefined` if the name is allowed. */
export function purityViolation(path: string, name: string): string | undefined {
  if (isTest(path) || isForBrowsers(path)) return undefined;
  const pure = isPure(path);
  const instead = isAboveSystem(path) ? systemNames[name] : undefined;
  const remedy = instead ?? (pure ? impureNames[name] : undefined);
  if (remedy === undefined) return undefined;
  return `${name} is not allowed in ${pure ? "a pure file" : "this folder"}; use ${remedy}`;
}

function isAboveSystem(path: string): boolean {
  return (path.startsWith("src/") && !path.startsWith("src/system/")) || path === "cli.ts" || path === "mod.ts";
}

const plugin: Deno.lint.Plugin = {
  name: "purity",
  rules: {
    names: {
      create(context) {
        const path = repositoryPath(context.filename);
        const report = (node: Deno.lint.Node, name: string) => {
          const message = purityViolation(path, name);
          if (message !== undefined) context.report({ node, message });
          return message !== undefined;
        };
        const asynchronous = (node: Deno.lint.Node & { async: boolean }) => {
          if (node.async) report(node, "async");
        };
        return {
          MemberExpression(node) {
            const object = nameOf(node.object);
            const property = nameOf(node.property);
            if (object === "globalThis") report(node, property);
            else report(node, `${object}.${property}`) || report(node, object);
          },
          CallExpression: (node) => void report(node, nameOf(node.callee)),
          NewExpression(node) {
            const name = nameOf(node.callee);
            report(node, name === "Date" && node.arguments.length === 0 ? "new Date()" : name);
          },
          AwaitExpression: (node) => void report(node, "await"),
          FunctionDeclaration: asynchronous,
          FunctionExpression: asynchronous,
          ArrowFunctionExpression: asynchronous,
        };
      },
    },
  },
};
export default plugin;

function nameOf(node: Deno.lint.Node): string {
  return node.type === "Identifier" ? node.name : "";
}
