/** Checks what the clients and the stream have got once everything has settled. */
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { Violation } from "../simulation.ts";
import type { Publisher } from "./devices.ts";
import type { MqttSimulation } from "./mqtt_simulation.ts";

/** `isOrdered` is false for the members of a shared subscription taken together. */
export function checkNumbers(
  who: string,
  numbers: readonly number[],
  publisher: Pick<Publisher, "id" | "acknowledged" | "refused">,
  qos: number,
  isOrdered = true,
): void {
  const fail = (what: string) => {
    throw new Violation("delivered as promised", `${who} ${what} of ${publisher.id}: ${numbers}`);
  };
  const firsts = [...new Set(numbers)];
  const missing = publisher.acknowledged.filter((number) => !firsts.includes(number));
  if (missing.length > 0) fail(`lacks ${missing}`);
  if (qos === 2 && firsts.length < numbers.length) fail(`has ${numbers.find((n, i) => numbers.indexOf(n) < i)} twice`);
  const late = firsts.find((number, i) => number < (firsts[i - 1] ?? 0));
  if (isOrdered && late !== undefined) fail(`has ${late} late`);
  const refused = firsts.find((number) => publisher.refused.has(number));
  if (refused !== undefined) fail(`has the refused ${refused}`);
}

async function messagesOf(nats: NatsWire, stream: string): Promise<{ subject: string; text: string }[]> {
  const messages = [];
  for (let seq = 1;;) {
    const { message } = await nats.api(`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
    if (message === undefined) return messages;
    messages.push({ subject: message.subject, text: atob(message.data ?? "").trim() });
    seq = message.seq + 1;
  }
}

export async function checkOutcome(sim: MqttSimulation): Promise<void> {
  const nats = await sim.leader!.nats();
  const importer = await sim.leader!.nats({ user: "b", pass: "b" });
  const streams = { "the stream": await messagesOf(nats, "S"), "the importer": await messagesOf(importer, "S") };
  const shared = sim.subscribers.filter(({ filters }) => filters[0]!.startsWith("$share"));
  for (const publisher of sim.publishers) {
    for (const subscriber of sim.subscribers.filter((each) => !shared.includes(each))) {
      checkNumbers(subscriber.id, subscriber.numbersOf(publisher), publisher, Math.min(publisher.qos, subscriber.qos));
    }
    checkNumbers("the group", shared.flatMap((each) => each.numbersOf(publisher)), publisher, publisher.qos, false);
    if (!publisher.id.startsWith("captured")) continue;
    for (const [who, captured] of Object.entries(streams)) {
      const stored = captured.filter(({ subject }) => subject === `p.${publisher.id}`).map(({ text }) => Number(text));
      checkNumbers(who, stored, publisher, publisher.qos);
    }
  }
  for (const commander of sim.commanders) {
    for (const subscriber of sim.subscribers.filter((each) => !shared.includes(each))) {
      checkNumbers(subscriber.id, subscriber.numbersOf(commander), commander, 1);
    }
    checkNumbers("the group", shared.flatMap((each) => each.numbersOf(commander)), commander, 1, false);
  }
  for (const captured of Object.values(streams)) checkWills(sim, captured.map(({ text }) => text));
  await checkRetained(sim);
  // The records of the accepted publishes are kept for 20 s.
  await sim.sleep(22_000);
  // What remains: a record per session, subscription and retained message.
  const left = (await messagesOf(nats, "$MQTT_broker")).map(({ subject }) => subject[0]).sort().join("");
  const [sessions, retained] = [sim.publishers.length + sim.subscribers.length, sim.retaining.length];
  const expected = "f".repeat(sim.subscribers.length) + "r".repeat(retained) + "s".repeat(sessions);
  if (left !== expected) throw new Violation("bounds", `the broker's stream has the records ${left}, not ${expected}`);
}

export function checkWills(
  { visitors, subscribers: [watcher] }: Pick<MqttSimulation, "visitors" | "subscribers">,
  captured: readonly string[],
): void {
  const got = [...watcher!.got.values()].flat();
  for (const [will, expected] of visitors.wills) {
    const [count, stored] = [got, captured].map((texts) => texts.filter((text) => text === will).length) as [
      number,
      number,
    ];
    if (count > 1 || count !== (expected ?? count) || stored > count) {
      throw new Violation(
        "wills are exact",
        `${will} was published ${count} and stored ${stored} times, not ${expected}`,
      );
    }
  }
}

async function checkRetained(sim: MqttSimulation): Promise<void> {
  const reader = await sim.leader!.connect("reader");
  for (const { id, acknowledged } of sim.retaining) {
    await reader.subscribe(`p/${id}`);
    const kept = Number((await reader.drain())[0]?.split(" ")[1]);
    if (kept !== acknowledged.at(-1)) {
      throw new Violation("delivered as promised", `p/${id} retains ${kept}, not ${acknowledged.at(-1)}`);
    }
  }
  await reader.disconnect();
  await sim.sleep(100);
}
