/** Runs `backup` or `restore` of the file `/backup` against a site's leader, in virtual time. */
import assert from "node:assert/strict";
import type { Command, CommandIo } from "../../../src/commands/command.ts";
import { silentLog } from "../../../src/ports/log.ts";
import type { MemoryFiles } from "../virtual/memory_files.ts";
import { SocketProcess } from "../virtual/socket_net.ts";
import { ProcessClock } from "../virtual/virtual_clock.ts";
import type { MqttSite } from "./mqtt_site.ts";

/** Runs the command on a host with the right time, and returns what it has reported. */
export async function operate(
  site: MqttSite,
  files: MemoryFiles,
  command: Command,
  ...args: string[]
): Promise<string> {
  const clock = new ProcessClock(site.clock);
  const network = new SocketProcess(site.net, "operator", "10.2.0.1", clock);
  let [reported, isDone] = ["", false];
  const io = {
    files,
    print: () => {},
    printError: (text: string) => reported += text,
    interrupted: () => new Promise(() => {}),
    environment: () => undefined,
    systemWith: () => ({ clock, random: site.random.fork(), files, network, log: silentLog }),
  } as unknown as CommandIo;
  // A server imports its admin commands when the first one arrives.
  void site.until(() => (site.awaitsImports = true) && isDone);
  const all = ["/backup", ...args, "-nats_server", `nats://${site.leader!.host}:4222`];
  assert.equal(await command.run(all, io).finally(() => isDone = true), 0);
  return reported;
}
