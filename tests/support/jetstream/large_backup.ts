/** A backup whose restore takes long enough to be interrupted. */
import { adminClientOf } from "../admin_client.ts";
import { ApiClient } from "./backup_samples.ts";
import type { Scenario } from "../scenario.ts";

const HOUR = 3_600e9;
export const LOAD_BEGUN = /Stream "big(\.loading)?" has been created/;

/** Backs up a plain channel, an interest stream, and a stream with messages above the default `max_payload`. */
export async function largeBackup(fixture: Scenario): Promise<{ file: string; streams: object }> {
  Deno.writeTextFileSync(`${fixture.folder}/large.conf`, "max_payload: 8MB");
  const { url, server } = await fixture.server(["-js", "-c", "large.conf"]);
  await (await fixture.client(url, "me")).publish("plain", "one");
  const streams = await ApiClient.use(url, async (client) => {
    await client.create("kept", { subjects: ["kept.*"], retention: "interest" });
    await client.consumer("kept", "c", { ack_wait: HOUR });
    await client.publish(3, () => "kept.a");
    await client.next("kept", "c");
    await client.ack(await client.next("kept", "c"));
    await client.create("big", { subjects: ["big.*"] });
    await client.publish(5, () => "big.a", () => "x".repeat(2_500_000));
    return await infosOf(client);
  });
  const file = `${fixture.folder}/backup`;
  await adminClientOf(url)("backup", file, "--fast");
  await server.kill();
  return { file, streams };
}

export async function infosOf(client: ApiClient): Promise<object> {
  const { num_ack_pending, num_pending, delivered: { consumer_seq } } = await client.api("CONSUMER.INFO.kept.c");
  const [kept, big] = await Promise.all(["kept", "big"].map((name) => client.api(`STREAM.INFO.${name}`)));
  return { kept: kept.state, big: big.state, num_ack_pending, num_pending, consumer_seq };
}
