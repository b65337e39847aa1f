/** The addresses that this server advertises to clients. */
import { hostPort } from "../../protocol/addresses.ts";
import type { EmbeddedNatsOptions } from "./embedded_nats_options.ts";

type PlaceOptions = Pick<EmbeddedNatsOptions, "host" | "clientAdvertise" | "localAddresses">;

/** Returns the `host:port` addresses at which clients reach this server. Routes pass them on to other servers. */
export function ownUrls(options: PlaceOptions, port: number): string[] {
  const advertised = advertisedAddress(options, port);
  if (advertised !== undefined) return [hostPort(advertised.host, advertised.port)];
  const any = options.host === "0.0.0.0" || options.host === "::" || options.host === "";
  const hosts = any ? options.localAddresses ?? [] : [options.host];
  return (hosts.length === 0 ? [options.host] : hosts).map((host) => hostPort(host, port));
}

/** Returns the configured advertise address, if there is one. */
export function advertisedAddress(
  options: PlaceOptions,
  port: number,
): { host: string; port: number } | undefined {
  if (options.clientAdvertise === undefined || options.clientAdvertise === "") return undefined;
  const found = /^(?:\[(.+)\]|([^:]*))(?::(\d+))?$/.exec(options.clientAdvertise);
  if (found === null) return { host: options.clientAdvertise, port };
  return { host: found[1] ?? found[2]!, port: Number(found[3] ?? 0) || port };
}
