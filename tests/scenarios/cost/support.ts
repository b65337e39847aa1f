/** Counts the work of servers in virtual time. */
import { StreamingServer } from "../../../src/server/mod.ts";
import { MqttSite, type SiteOptions } from "../../support/mqtt/mqtt_site.ts";

/** Calls `onRead` for each read of the property. */
export function watch<T>(object: T, key: keyof T, onRead: () => void): void {
  const value = object[key];
  Object.defineProperty(object, key, { get: () => (onRead(), value) });
}

/** Runs `script` on a site. `servers` has every streaming server that was started, the newest last. */
export async function withServers(
  options: SiteOptions,
  script: (site: MqttSite, servers: readonly StreamingServer[]) => Promise<void>,
): Promise<void> {
  const servers: StreamingServer[] = [];
  const { start } = StreamingServer.prototype;
  StreamingServer.prototype.start = function () {
    servers.push(this);
    return start.call(this);
  };
  await new MqttSite(options).run((site) => script(site, servers))
    .finally(() => StreamingServer.prototype.start = start);
}
