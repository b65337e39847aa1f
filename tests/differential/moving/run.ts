/** Moves streams in the middle of seeded random histories, and compares the copy with the original. See ../README.md. */
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Scenario } from "../../support/scenario.ts";
import type { Fields } from "../history.ts";
import { compareFrom, type Mismatch, type Outcome, signature } from "../lockstep.ts";
import { differences } from "../observation.ts";
import { findOracle } from "../servers.ts";
import { Session } from "../session.ts";
import { summaryOf, type Tally } from "../tally.ts";
import { TOLERATED, WRONG_RECOVERY } from "./differences.ts";
import { type MovedHistory, movedHistory, withKeptIds } from "./histories.ts";
import { type Route, ROUTES } from "./routes.ts";
import { SCHEDULE_TARGET, scheduledAt, TIMERS_END } from "./timed_histories.ts";

const USAGE = `usage: deno task test:moving [options]
  --route R,R   ${[...ROUTES.keys()].join(", ")}; or all (backup)
  --from N      the first seed (1)
  --count N     the number of histories per route (200)
  --seed N,N    only these seeds
  --nats PATH   another nats-server than the differential test's
  --show N      print at most N distinct mismatches per route (3)`;
const STEPS = 60;
const AT_ONCE = 12;
const GRACE_MS = 1_000;
/** How late a server may act on a timer that is due. */
const TIMER_DELAY_MS = 1_500;
/** Work that follows a reply can race with the next step, so a history fails only if it differs in each of these runs. */
const RUNS = 3;

interface Options {
  readonly routes: readonly string[];
  readonly seeds: readonly number[];
  readonly nats: string | undefined;
  readonly show: number;
}

function parseOptions(args: string[]): Options {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args,
    options: { route: text, from: text, count: text, seed: text, nats: text, show: text },
  });
  const number = (given: string): number => {
    if (/^\d{1,7}$/.test(given)) return Number(given);
    throw new Error(`${given} is not a whole number`);
  };
  const { route = "backup", from = "1", count = "200", seed, nats, show = "3" } = values;
  const routes = route === "all" ? [...ROUTES.keys()] : route.split(",");
  if (!routes.every((name) => ROUTES.has(name))) throw new Error(`--route ${route} is unknown`);
  const seeds = seed?.split(",").map(number) ?? Array.from({ length: number(count) }, (_, i) => number(from) + i);
  return { routes, seeds, nats, show: number(show) };
}

async function inParallel<T>(items: Iterable<T>, work: (item: T) => Promise<void>): Promise<void> {
  const queue = [...items];
  await Promise.all(Array.from({ length: AT_ONCE }, async () => {
    for (let item = queue.shift(); item !== undefined; item = queue.shift()) await work(item);
  }));
}

function hasTimers({ feature }: MovedHistory): boolean {
  return feature === "timers";
}

/** A history before the move, with the messages that it has left. */
interface Begun {
  readonly session: Session;
  readonly messages: readonly Fields[];
  /** The wall time after its last step, in milliseconds. */
  readonly at: number;
}

async function begin(url: string, { stream, prefix, steps, cut }: MovedHistory): Promise<Begun> {
  const session = await Session.open(url, stream, prefix);
  for (const step of steps.slice(0, cut)) {
    await session.perform(scheduledAt(step, Date.now()));
    await session.observe();
  }
  const at = Date.now();
  const messages = await session.messages();
  await session.disconnect();
  return { session, messages, at };
}

async function resume(
  begun: Begun,
  urls: readonly [string, string],
  history: MovedHistory,
  { kind }: Route,
): Promise<Outcome> {
  const { cut } = history;
  // Only this server's own backup has the ids of removed messages.
  const steps = kind === "ours" ? history.steps : withKeptIds(history, begun.messages);
  if (hasTimers(history)) await delay(Math.max(0, begun.at + TIMERS_END - Date.now()) + TIMER_DELAY_MS);
  const sessions = await Promise.all([begun.session.resumeAt(urls[0]), begun.session.resumeAt(urls[1])]);
  try {
    // Observations leave out timestamps, so the messages are compared as they are. An archive rewrites source headers.
    const keepsHeaders = kind === "ours" || kind === "restarted" || steps[0]?.kind !== "create origin";
    const compared = (messages: readonly Fields[]) =>
      messages.map((each) => {
        const isFired = hasTimers(history) && each.subject === `${history.prefix}${SCHEDULE_TARGET}`;
        return isFired ? { ...each, hdrs: "", time: "" } : keepsHeaders ? each : { ...each, hdrs: "" };
      });
    const [expected = [], actual = []] = await Promise.all(
      sessions.map(async (each) => compared(await each.messages())),
    );
    const unknown = differences(expected, actual, "messages");
    if (kind === "import" && unknown.length > 0 && differences(compared(begun.messages), actual).length === 0) {
      return { steps: cut, known: new Set([WRONG_RECOVERY]) };
    }
    if (unknown.length === 0 || expected.length !== actual.length) {
      return await compareFrom(sessions, steps, cut, { known: TOLERATED[kind], graceMs: GRACE_MS });
    }
    const mismatch = { history: steps.slice(0, cut + 1), transcript: begun.session.transcript, differences: unknown };
    return { steps: cut, known: new Set(), mismatch };
  } finally {
    await Promise.all(sessions.map((session) => session.disconnect()));
  }
}

async function runOnce(
  route: Route,
  histories: readonly MovedHistory[],
  nats: string,
  run: number,
): Promise<Map<MovedHistory, Outcome>> {
  const scenario = new Scenario();
  const stop = () => void scenario.end(false).finally(() => Deno.exit(1));
  for (const signal of ["SIGINT", "SIGTERM"] as const) Deno.addSignalListener(signal, stop);
  const begun = new Map<MovedHistory, Begun>();
  const outcomes = new Map<MovedHistory, Outcome>();
  try {
    const fill = (url: string) => inParallel(histories, async (each) => void begun.set(each, await begin(url, each)));
    const urls = await route.run({ scenario, nats, fill, run });
    await inParallel(
      begun,
      async ([each, state]) => void outcomes.set(each, await resume(state, urls, each, route)),
    );
    return outcomes;
  } finally {
    for (const signal of ["SIGINT", "SIGTERM"] as const) Deno.removeSignalListener(signal, stop);
    await scenario.end(outcomes.size < histories.length);
  }
}

function printMismatch({ transcript, differences }: Mismatch): void {
  for (const line of transcript) console.log(`  ${line}`);
  for (const { path, expected, actual } of differences) {
    console.log(`  ! ${path}: expected ${JSON.stringify(expected)}, actual ${JSON.stringify(actual)}`);
  }
}

async function runRoute(name: string, route: Route, { seeds, show }: Options, nats: string): Promise<Tally> {
  let unsteady = 0;
  const outcomes = new Map<MovedHistory, Outcome>();
  let open = seeds.map((seed) => movedHistory(seed, STEPS, route.kind === "ours" || route.kind === "restarted"));
  // The histories with timers come last, so that these are still set at the move.
  open.sort((a, b) => Number(hasTimers(a)) - Number(hasTimers(b)));
  for (let run = 0; run < RUNS && open.length > 0; run++) {
    for (const [history, outcome] of await runOnce(route, open, nats, run)) {
      const { mismatch: earlier, steps = 0 } = outcomes.get(history) ?? {};
      if (earlier && !outcome.mismatch) {
        // A run that ends before the mismatch says nothing about it.
        if (outcome.steps < steps) continue;
        // The second run of a restore is no repetition: it compares with nats-server's own restore.
        const isUnsteady = route.kind !== "restore" || run !== 1;
        const title = `${signature(earlier)}: --route ${name} --seed ${history.seed} agrees in run ${run + 1}`;
        console.log(`${isUnsteady ? "UNSTEADY" : "as nats-server's restore,"} ${title}`);
        if (isUnsteady && unsteady++ < show) printMismatch(earlier);
      }
      outcomes.set(history, outcome);
    }
    open = open.filter((history) => outcomes.get(history)?.mismatch !== undefined);
  }
  const failures = [...outcomes].flatMap(([history, { mismatch }]) => mismatch ? [{ ...history, mismatch }] : []);
  let shown = 0;
  for (const [key, same] of Map.groupBy(failures, ({ mismatch }) => signature(mismatch))) {
    console.log(`FAILED ${key}: --route ${name} --seed ${same.map(({ seed }) => seed).join()}`);
    for (const { mismatch } of same.slice(0, shown++ < show ? 1 : 0)) printMismatch(mismatch);
  }
  for (const entry of TOLERATED[route.kind]) {
    const count = [...outcomes.values()].filter(({ known }) => known.has(entry)).length;
    if (count > 0) console.log(`known, ${entry.diverges ? "ends" : "in"} ${count} histories: ${entry.name}`);
  }
  const steps = [...outcomes].reduce((sum, [{ cut }, { steps }]) => sum + steps - cut, 0);
  const whole = [...outcomes].filter(([history, { steps }]) => steps === history.steps.length).length;
  console.log(
    `${name}: ${failures.length} of ${seeds.length} differ, ${whole} ran to their end, ${steps} steps agreed after the move`,
  );
  return { failed: failures.length, unsteady };
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = parseOptions(Deno.args);
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const routes = [...ROUTES].filter(([name]) => options.routes.includes(name));
  const nats = routes.some(([, { kind }]) => ["export", "restore", "import"].includes(kind))
    ? options.nats ?? findOracle()
    : "";
  if (nats === undefined) return 2;
  let [failed, unsteady] = [0, 0];
  for (const [name, route] of routes) {
    const tally = await runRoute(name, route, options, nats);
    failed += tally.failed;
    unsteady += tally.unsteady;
  }
  console.log(summaryOf(routes.length * options.seeds.length, { failed, unsteady }));
  return failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main());
