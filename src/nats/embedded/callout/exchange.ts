/** Sends authorization requests, and waits for their responses. */
import { Buffer } from "node:buffer";
import type { Jwt } from "../../../protocol/accounts/nats_jwt.ts";
import { encodePublicKey } from "../../../protocol/accounts/nkeys.ts";
import type { Millis } from "../../../protocol/units.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import { ImportSubscription } from "../imports/mod.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";
import { loadVerifier, type LoginAttempt, type LoginPeer, type ServerKey } from "../security/mod.ts";
import type { ServerComponent } from "../server_component.ts";
import { CALLOUT_INBOX, CALLOUT_SUBJECT } from "../subjects/mod.ts";
import { textMessage } from "../messages/text_message.ts";
import { type RequestFacts, requestJwt } from "./request.ts";
import { type Expectation, userIn } from "./response.ts";
import { setHeaders } from "../messages/header_lines.ts";

/** The limit on connections that wait for a response. Further ones are closed. */
const MAX_WAITING = 10_000;

export type CalloutHost = Pick<
  ServerComponent,
  "clock" | "random" | "delivery" | "limits" | "options" | "serverName" | "version" | "cluster" | "uniqueId"
>;

/** One question to a service. */
export interface Callout extends Pick<Expectation, "maySign">, Pick<RequestFacts, "sentinel"> {
  /** The service's account. */
  readonly account: Account;
  /** The subject claim of the request. */
  readonly subject: string;
  /** The service's public curve key; empty if requests are not encrypted. */
  readonly xkey: string;
  readonly user: string;
  readonly attempt: LoginAttempt;
  readonly peer: LoginPeer;
}

type CurveKey = ReturnType<typeof import("./curve_keys.ts").nkeys.createCurve>;

export class CalloutExchange {
  readonly #host: CalloutHost;
  readonly #key: ServerKey;
  readonly #maxWaiting: number;
  /** Ends each wait without a response. */
  readonly #waits = new Set<() => void>();
  #inFlight = 0;
  #curve: Promise<{ readonly pair: CurveKey; readonly publicKey: string }> | undefined;

  constructor(host: CalloutHost, key: ServerKey, maxWaiting = MAX_WAITING) {
    this.#host = host;
    this.#key = key;
    this.#maxWaiting = maxWaiting;
  }

  /** Returns the JWT that the service has issued for this request, or the reason to refuse the connection. */
  async ask(callout: Callout): Promise<Jwt | string> {
    if (this.#inFlight >= this.#maxWaiting) {
      return postponed(callout, `${this.#maxWaiting} connections wait for the auth callout already`);
    }
    this.#inFlight++;
    try {
      return await this.#ask(callout);
    } finally {
      this.#inFlight--;
    }
  }

  close(): void {
    for (const end of [...this.#waits]) end();
  }

  async #ask(callout: Callout): Promise<Jwt | string> {
    const { account, xkey } = callout;
    const verify = await loadVerifier();
    const curve = xkey === "" ? undefined : await (this.#curve ??= newCurveKey());
    const { authTimeout } = this.#host.limits;
    const userKey = encodePublicKey("user", this.#randomBytes(32));
    const jwt = Buffer.from(this.#request(callout, userKey, curve?.publicKey));
    const body = curve === undefined ? jwt : curve.pair.seal(jwt, xkey, this.#randomBytes(24));
    const response = await this.#send(account, body, curve?.publicKey, authTimeout);
    const where = `on account ${JSON.stringify(account.name)}`;
    if (typeof response === "string") {
      const reason = `Authorization callout response not received in time ${where}`;
      // A service may refuse by silence, and NATS clients try once more. An MQTT client would not.
      return response === "unheard" || callout.peer.type === "mqtt" ? postponed(callout, reason) : reason;
    }
    if (response.length === 0) return `Auth callout violation: "no reason supplied" ${where}`;
    const isSealed = curve !== undefined && textOf(response, 0, Math.min(3, response.length)) !== "eyJ";
    const plain = isSealed ? opened(curve.pair, response, xkey) : response;
    if (plain === undefined) return `Error decrypting auth callout response ${where}`;
    // Only the owner of the curve key can seal a response, so its signer does not matter.
    const maySign = isSealed ? () => true : callout.maySign;
    return userIn(textOf(plain, 0, plain.length), {
      serverId: this.#key.id,
      userKey,
      now: this.#seconds(),
      verify,
      maySign,
    });
  }

  #request(callout: Callout, userKey: string, xkey: string | undefined): string {
    const { serverName: name, version, cluster, options: { host, serverTags: tags = [] }, limits } = this.#host;
    const server = {
      name,
      host,
      id: this.#key.id,
      version,
      cluster: cluster.name,
      xkey,
      ...tags.length > 0 && { tags },
    };
    const times = { now: this.#seconds(), expires: this.#seconds(limits.authTimeout) };
    return requestJwt({ ...callout, ...times, id: this.#host.uniqueId(), userKey, server }, this.#key);
  }

  /**
   * Resolves with the first response. It waits even if no service listens, so that the client does not use up its attempts
   * after a restart, before the service has connected.
   */
  #send(
    account: Account,
    body: Uint8Array,
    xkey: string | undefined,
    wait: Millis,
  ): Promise<Uint8Array | "silence" | "unheard"> {
    const { clock, delivery } = this.#host;
    const inbox = utf8(CALLOUT_INBOX + Buffer.from(this.#randomBytes(16)).toString("hex"));
    const plain = textMessage(CALLOUT_SUBJECT, textOf(body, 0, body.length));
    const request = readdressed(plain, latin1Bytes(CALLOUT_SUBJECT), latin1Bytes(inbox));
    if (xkey !== undefined) setHeaders(request, ["NATS/1.0", `Nats-Server-Xkey: ${xkey}`].map(utf8));
    return new Promise((resolve) => {
      let isHeard = false;
      const end = (response: Uint8Array | "silence" | "unheard" = "unheard"): void => {
        cancel();
        this.#waits.delete(end);
        account.remove(subscription);
        resolve(response);
      };
      const deliver = (_: unknown, { payload, payloadStart, headerSize, payloadEnd }: Message): boolean => {
        end(new Uint8Array(payload.subarray(payloadStart + headerSize, payloadEnd)));
        return true;
      };
      // Stream imports do not serve such a subscription, so no other account can respond through one.
      const subscription = new ImportSubscription({ deliver }, inbox, undefined);
      const cancel = clock.wakeAt(clock.now() + wait, () => end(isHeard ? "silence" : "unheard"));
      this.#waits.add(end);
      account.add(subscription);
      isHeard = delivery.fromClient(account.name, account.cache.find(request.buffer, 0, request.subjectEnd), request);
    });
  }

  #seconds(ahead: Millis = 0): number {
    return Math.floor((Number(this.#host.clock.wall() / 1_000_000n) + ahead) / 1_000);
  }

  #randomBytes(count: number): Uint8Array {
    const bytes = new Uint8Array(count);
    this.#host.random.fill(bytes);
    return bytes;
  }
}

function postponed({ attempt }: Callout, reason: string): string {
  attempt.postpone?.(reason);
  return reason;
}

async function newCurveKey(): Promise<{ readonly pair: CurveKey; readonly publicKey: string }> {
  const pair = (await import("./curve_keys.ts")).nkeys.createCurve();
  return { pair, publicKey: pair.getPublicKey() };
}

/** The library throws for a malformed text, and returns `null` for a wrong key. */
function opened(pair: CurveKey, sealed: Uint8Array, sender: string): Uint8Array | undefined {
  try {
    return pair.open(sealed, sender) ?? undefined;
  } catch {
    return undefined;
  }
}
