/** A remote broker for a bridge to dial. The test writes each of its packets. */
import type { IConnectPacket } from "mqtt-packet";
import type { Listener } from "../../../src/ports/network.ts";
import { SocketProcess } from "../virtual/socket_net.ts";
import { ProcessClock } from "../virtual/virtual_clock.ts";
import type { MqttSite } from "./mqtt_site.ts";
import { MqttWire } from "./mqtt_wire.ts";

const HOST = "10.9.0.1";

/** Returns a `bridges` block whose bridge `hub` dials the scripted remote. */
export function bridgeTo(settings: string, url = `mqtt://${HOST}`): string {
  return `bridges { hub { url: "${url}", user: gw, password: "s3cret"\n${settings} } }`;
}

export class ScriptedRemote {
  /** The last one that was accepted. */
  connect!: IConnectPacket;

  private constructor(readonly listener: Listener) {}

  static async listen({ net, clock }: MqttSite, port = 1883): Promise<ScriptedRemote> {
    const process = new SocketProcess(net, "remote", HOST, new ProcessClock(clock));
    return new ScriptedRemote(await process.listen({ host: HOST, port }));
  }

  /** Replies to the next CONNECT, by default with a session that is present from the second on. */
  async accept(connack: object = {}, version: 4 | 5 = 5): Promise<MqttWire> {
    const wire = new MqttWire((await this.listener.accept())!, version);
    const sessionPresent = this.connect !== undefined;
    this.connect = await wire.next("connect");
    wire.send({ cmd: "connack", sessionPresent, reasonCode: 0, returnCode: 0, ...connack });
    return wire;
  }
}

/** Makes the wire reply to pings, and leaves the other packets in its inbox. */
export function answerPings(site: MqttSite, wire: MqttWire): void {
  void (async () => {
    for (; !wire.isEnded; await site.sleep(500)) {
      const place = wire.inbox.findIndex(({ cmd }) => cmd === "pingreq");
      if (place >= 0 && wire.inbox.splice(place, 1)) wire.send({ cmd: "pingresp" });
    }
  })();
}
