/**
 * Keeps this host's status at the remote, for one connection. The status bypasses the queue, so a backlog does not delay it.
 * The connection's will replaces it.
 */
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import { encodeStatus, type HostStatus, isBehind, STATUS_INTERVAL } from "../../../protocol/monitoring/host_status.ts";
import { isFailure, NOTHING, OutgoingPublish, type Verdict, verdictText } from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type BridgeContext, shownTopic, type Terms } from "./context.ts";
import type { Wire } from "./wire.ts";

/** The host is examined this often, and a changed status is sent. */
const CHECK_INTERVAL: Millis = 30_000;
/** The end of such a backlog is reported, because the first status after an outage has it. */
const LARGE_BACKLOG = 100;

/** Returns the will's payload. */
export function offlineStatus({ parts: { server: { release } } }: BridgeContext): Uint8Array {
  return encodeStatus({ online: false, release, findings: [] });
}

export class StatusSender {
  problem: BridgeProblem | undefined;
  /** The packet identifier that awaits its PUBACK. */
  id: number | undefined;
  readonly #context: BridgeContext;
  readonly #topic: string;
  readonly #terms: Terms;
  readonly #wire: Wire;
  readonly #unusedId: () => number;
  #checkAt: Millis = -Infinity;
  #sent: { readonly gist: string; readonly at: Millis } | undefined;

  constructor(context: BridgeContext, topic: string, line: { terms: Terms; wire: Wire; unusedId: () => number }) {
    this.#context = context;
    this.#topic = topic;
    this.#terms = line.terms;
    this.#wire = line.wire;
    this.#unusedId = line.unusedId;
  }

  /** Called about once a second. */
  maintain(): void {
    const { clock, failed } = this.#context.parts;
    if (clock.now() < this.#checkAt || this.id !== undefined) return;
    this.#checkAt = Infinity;
    this.#check().then(() => this.#checkAt = clock.now() + CHECK_INTERVAL, failed);
  }

  acknowledged(verdict: Verdict): void {
    this.id = undefined;
    if (!isFailure(verdict.reason)) return void (this.problem = undefined);
    this.#sent = undefined;
    this.problem = {
      cause: `The remote refuses its status on ${shownTopic(this.#topic)}: ${verdictText(verdict)}.`,
      remedy: 'Let the bridge\'s user publish on that topic at the remote, or correct "status".',
    };
  }

  async #check(): Promise<void> {
    const { parts: { clock, account, server, reportHost }, backlog } = this.#context;
    const report = await reportHost?.(account) ?? { findings: [] };
    const { count, oldestAge } = backlog();
    const status: HostStatus = {
      online: true,
      release: server.release,
      uptime_seconds: Math.floor((clock.now() - server.startedAt) / 1_000),
      backlog: count,
      oldest_seconds: Math.floor(oldestAge / 1_000),
      ...report,
    };
    // The figures change all the time. They matter only while the host is behind.
    const gist = JSON.stringify([
      status.findings.map(({ code, about }) => [code, about]),
      status.problems,
      isBehind(status) && status.backlog,
      count >= LARGE_BACKLOG,
    ]);
    if (this.#sent?.gist === gist && clock.now() - this.#sent.at < STATUS_INTERVAL) return;
    this.#sent = { gist, at: clock.now() };
    this.#send([status, { ...status, findings: [] }]);
  }

  /** Sends the first that the remote takes. With a window of one, the queue needs that, and the status has no ack. */
  #send(forms: readonly HostStatus[]): void {
    const { version, hasRetain, maxPacketSize, hasSpareSlot } = this.#terms;
    const [qos, id] = [hasSpareSlot ? 1 : 0, this.#unusedId()] as const;
    const packet = forms.map((status) => {
      const content = { payload: encodeStatus(status), properties: NOTHING, lifetime: undefined };
      const message = { subject: "", qos, retain: hasRetain, ...content };
      const unqueued = { kind: "deliver", connection: 0, group: "", sequence: 0, isDuplicate: false } as const;
      const delivery = { message, qos, retain: hasRetain, identifiers: [], ...unqueued };
      return new OutgoingPublish(version, delivery, id, new TextEncoder().encode(this.#topic), 0);
    }).find(({ size }) => size <= maxPacketSize);
    if (packet === undefined) return;
    const bytes = new Uint8Array(packet.size);
    packet.write(bytes, 0);
    this.#wire.send(bytes);
    if (qos === 1) this.id = id;
  }
}
