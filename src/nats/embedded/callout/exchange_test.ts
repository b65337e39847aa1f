import assert from "node:assert/strict";
import { withStillTime } from "../../../../tests/support/nats/embedded_nats.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { CALLOUT_SUBJECT } from "../subjects/mod.ts";
import { type Callout, CalloutExchange } from "./exchange.ts";

Deno.test("logins beyond the limit are refused at once, and a timeout frees their places", () =>
  withStillTime({}, async (server, clock) => {
    const service = await RawNatsClient.connect(server.address.port);
    await service.ask(`${quietConnect()}SUB ${CALLOUT_SUBJECT} 1\r\n`);
    const exchange = new CalloutExchange(server, { id: "N", sign: () => "" }, 2);
    const callout: Callout = {
      ...{ account: server.globalAccount, subject: "A", xkey: "", user: "", maySign: () => true },
      attempt: {
        request: { user: "", password: "", token: "", nkey: "", signature: "" },
        nonce: "",
        certificate: undefined,
      },
      peer: { id: 1, kind: "Client", type: "nats", name: "", lang: "", version: "", protocol: 1, tls: undefined },
    };
    for (const expected of [2, 4]) {
      const waiting = [exchange.ask(callout), exchange.ask(callout)];
      assert.equal(await exchange.ask(callout), "2 connections wait for the auth callout already");
      await service.until((text) => text.match(/^MSG /gm)?.length === expected);
      await clock.advance(2_000);
      for (const reason of await Promise.all(waiting)) assert.match(String(reason), /not received in time/);
    }
  }));
