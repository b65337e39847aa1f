/** Permissions that people use. Each entry's key names its user and its stream. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { eventually } from "../../../support/deadline.ts";
import { PATIENT } from "../../../support/nats/permission_site.ts";
import {
  ask,
  askAt,
  consumer,
  createSink,
  named,
  pushing,
  reachesDevice,
  reachesStream,
  reachesSubscriber,
  REPUBLISHING,
  type Setup,
  SOURCE,
  store,
  storeUntil,
  type Use,
} from "./setup.ts";

const allow = (publish: string, subscribe = "_INBOX.>") =>
  `publish: ${JSON.stringify(publish.split(" "))}, subscribe: ${JSON.stringify(subscribe.split(" "))}`;
/** The library writes the inbox prefix into its options. */
const patient = () => ({ ...PATIENT });
const DEPLOYER = allow("$JS.API.>");
const WORKER = "$JS.API.CONSUMER.INFO.@.c $JS.API.CONSUMER.MSG.NEXT.@.c $JS.ACK.@.c.>";
const READER = "$JS.API.STREAM.INFO.KV_@ $JS.API.DIRECT.GET.KV_@.> $JS.API.STREAM.MSG.GET.KV_@";
const WATCHER = `${READER} $JS.API.CONSUMER.*.KV_@.> $JS.FC.KV_@.>`;

const republish = (by: "user" | "admin") => (use: Use) => ask(use, use[by], "STREAM.UPDATE.@", REPUBLISHING);
const push = (to: string, by: "user" | "admin" = "user") => (use: Use) =>
  ask(use, use[by], "CONSUMER.CREATE.@.c", pushing(to));
const sink = (subject: string) => (use: Use) => createSink(use, use.admin, subject);
const steps = (...all: ((use: Use) => Promise<unknown>)[]) => async (use: Use) => {
  for (const step of all) await step(use);
};
const stored = (use: Use) => reachesStream(use, use.admin);
const storedAt = (where: "PARTNER" | "edge") => async (use: Use) => reachesStream(use, await use.other(where));
const pulling = (use: Use) => ask(use, use.admin, "CONSUMER.CREATE.@.c", consumer({ ack_policy: "explicit" }));

async function works(use: Use, options = {}): Promise<void> {
  await store(use);
  const worker = await jetstream(use.user, { ...PATIENT, ...options }).consumers.get(use.id, "c");
  const job = await worker.next();
  assert.equal(job?.string(), use.payload);
  await job?.ackAck(PATIENT);
}

const bucket = (use: Use) => new Kvm(jetstream(use.admin, patient())).create(use.id, { allow_direct: true });
const bucketOf = (use: Use) => new Kvm(jetstream(use.user, patient())).open(use.id, { allow_direct: true });

async function reads(use: Use): Promise<void> {
  await (await bucket(use)).put("public", use.payload);
  assert.equal((await (await bucketOf(use)).get("public"))?.string(), use.payload);
}

async function watches(use: Use): Promise<void> {
  await (await bucket(use)).put("public", use.payload);
  for await (const entry of await (await bucketOf(use)).watch({ key: "public" })) {
    if (entry.string() === use.payload) return;
  }
  assert.fail("the watch has ended");
}

/** The edge host's sink copies the hub's stream. */
function copying(kind: "mirror" | "sources", external: object = {}) {
  const origin = { name: "@", external: { api: "$JS.hub.API", ...external } };
  const config = { name: "@_SINK", [kind]: kind === "mirror" ? origin : [origin] };
  return async (use: Use) => ask(use, await use.other("edge"), "STREAM.CREATE.@_SINK", config);
}

const COPY = "$JS.hub.API.STREAM.INFO.@ $JS.hub.API.CONSUMER.*.@ $JS.hub.API.CONSUMER.*.@.> $JS.FC.@.>";

export const SETUPS: Record<string, Setup> = {
  deployer_republishes_to_stream: {
    permissions: DEPLOYER,
    prepare: steps(sink("@.out.>"), republish("user")),
    check: stored,
  },
  deployer_republishes_to_subscriber: {
    permissions: DEPLOYER,
    prepare: republish("user"),
    check: (use) => reachesSubscriber(use, use.admin, "@.out.>"),
  },
  deployer_republishes_to_device: {
    permissions: DEPLOYER,
    prepare: republish("user"),
    check: (use) => reachesDevice(use, "@/out/#"),
  },
  deployer_republishes_to_edge: {
    permissions: DEPLOYER,
    prepare: steps(async (use) => createSink(use, await use.other("edge"), "@.out.>"), republish("user")),
    check: storedAt("edge"),
  },
  deployer_applies_again: {
    permissions: DEPLOYER,
    prepare: steps(sink("@.out.>"), republish("admin")),
    check: steps(republish("user"), stored),
  },
  deployer_pushes_to_stream: { permissions: DEPLOYER, prepare: steps(sink("@.to"), push("@.to")), check: stored },
  deployer_without_deletion: {
    permissions: 'publish: { allow: "$JS.API.>", deny: "$JS.API.STREAM.DELETE.*" }, subscribe: "_INBOX.>"',
    prepare: steps(sink("@.out.>"), republish("user")),
    check: stored,
  },
  deployer_by_domain: {
    permissions: allow("$JS.hub.API.>"),
    prepare: steps(sink("@.out.>"), (use) => askAt(use, use.user, "$JS.hub.API.STREAM.UPDATE.@", REPUBLISHING)),
    check: stored,
    isOurs: true,
  },
  deployer_feeds_devices: {
    permissions: DEPLOYER,
    prepare: (use) =>
      ask(use, use.user, "CONSUMER.CREATE.@.c", consumer({ deliver_subject: "$MQTT.feed", ack_policy: "explicit" })),
    check: (use) => reachesDevice(use, "@/in/#"),
    isOurs: true,
  },
  deployer_sets_dead_letters: {
    permissions: DEPLOYER,
    prepare: steps(sink("@.dead"), (use) => {
      const config = { ack_policy: "explicit", max_deliver: 1, metadata: { "nss.dead_letter": "@.dead" } };
      return ask(use, use.user, "CONSUMER.CREATE.@.c", consumer(config));
    }),
    async check(use) {
      const { state: { messages } } = await ask(use, use.admin, "STREAM.INFO.@_SINK");
      await store(use);
      (await (await jetstream(use.admin, patient()).consumers.get(use.id, "c")).next())?.nak();
      const count = async () => (await ask(use, use.admin, "STREAM.INFO.@_SINK"))["state"].messages;
      await eventually(async () => await count() > messages || undefined, "the dead letter");
    },
    isOurs: true,
  },
  owner_of_one_stream_applies_again: {
    permissions: allow("$JS.API.STREAM.*.@"),
    prepare: steps(sink("@.out.>"), republish("admin")),
    check: steps(republish("user"), stored),
  },
  owner_of_one_stream_republishes: {
    permissions: allow("$JS.API.STREAM.*.@"),
    prepare: republish("user"),
    check: (use) => reachesSubscriber(use, use.admin, "@.out.>"),
  },
  operator_of_consumers_sets_up_others: {
    permissions: allow("$JS.API.CONSUMER.>"),
    prepare: push("@.to"),
    check: (use) => reachesSubscriber(use, use.admin, "@.to"),
  },
  operator_of_consumers_tunes_one: {
    permissions: allow("$JS.API.CONSUMER.>"),
    prepare: steps(sink("@.to"), push("@.to", "admin")),
    check: steps((use) => {
      const request = pushing("@.to");
      return ask(use, use.user, "CONSUMER.CREATE.@.c", {
        ...request,
        config: { ...request.config, description: use.payload },
      });
    }, stored),
  },
  publisher: {
    permissions: allow("@.in.>"),
    check: (use) => jetstream(use.user, patient()).publish(named(use, "@.in.a"), use.payload),
  },
  pull_worker: { permissions: allow(WORKER), prepare: pulling, check: works },
  pull_worker_with_private_inbox: {
    permissions: allow(WORKER, "_INBOX_@.>"),
    inboxPrefix: "_INBOX_@",
    prepare: pulling,
    check: works,
  },
  pull_worker_with_named_inbox: {
    permissions: allow(WORKER, "replies.@.>"),
    inboxPrefix: "replies.@",
    prepare: pulling,
    check: works,
  },
  push_worker: {
    permissions: allow("$JS.API.CONSUMER.CREATE.@.c", "_INBOX.> @.to"),
    prepare: push("@.to"),
    check: (use) => reachesSubscriber(use, use.user, "@.to"),
  },
  push_worker_that_must_not_forge: {
    permissions: 'publish: { deny: "@.to" }',
    prepare: push("@.to"),
    check: (use) => reachesSubscriber(use, use.user, "@.to"),
  },
  worker_behind_deny_lists: {
    permissions: 'publish: { deny: ["_STAN.>", "secret.>"] }, subscribe: { deny: ["_STAN.>", "secret.>"] }',
    prepare: pulling,
    check: works,
  },
  reader_of_messages: {
    permissions: allow("$JS.API.STREAM.MSG.GET.@"),
    async check(use) {
      await store(use);
      const { streams } = await jetstreamManager(use.user, { ...PATIENT, checkAPI: false });
      assert.equal((await streams.getMessage(use.id, { last_by_subj: named(use, "@.in.a") }))?.string(), use.payload);
    },
  },
  bucket_reader: { permissions: allow(READER), check: reads },
  bucket_reader_by_deny_list: { permissions: 'publish: { deny: "$KV.>" }', check: steps(reads, watches) },
  bucket_reader_with_a_denied_key: { permissions: 'subscribe: { deny: "$KV.@.secret" }', check: steps(reads, watches) },
  bucket_watcher_with_private_inbox: {
    permissions: allow(WATCHER, "_INBOX_@.>"),
    inboxPrefix: "_INBOX_@",
    check: watches,
  },
  bucket_watcher_with_named_inbox: {
    permissions: allow(WATCHER, "replies.@.>"),
    inboxPrefix: "replies.@",
    check: watches,
  },
  bucket_writer: {
    permissions: allow(`${READER} $KV.@.>`),
    prepare: bucket,
    check: async (use) => (await bucketOf(use)).put("key", use.payload),
  },
  object_reader: {
    permissions: allow(
      "$JS.API.INFO $JS.API.STREAM.INFO.OBJ_@ $JS.API.STREAM.MSG.GET.OBJ_@ $JS.API.CONSUMER.*.OBJ_@.> $JS.FC.OBJ_@.>",
    ),
    async check(use) {
      const bytes = new TextEncoder().encode(use.payload);
      await (await new Objm(jetstream(use.admin, patient())).create(use.id)).putBlob({ name: "file" }, bytes);
      const read = await (await new Objm(jetstream(use.user, patient())).open(use.id)).getBlob("file");
      assert.deepEqual([...read ?? []], [...bytes]);
    },
  },
  service_with_response_permission: {
    permissions: 'subscribe: "@.service", allow_responses: true',
    async check(use) {
      use.user.subscribe(named(use, "@.service"), { callback: (_error, request) => void request.respond("done") });
      await use.user.flush();
      assert.equal((await use.admin.request(named(use, "@.service"), "", PATIENT)).string(), "done");
    },
  },
  importer_pushes_under_a_prefix: {
    place: "PARTNER",
    permissions: allow("JS.app.API.CONSUMER.>", "_INBOX.> app.>"),
    prepare: (use) => askAt(use, use.user, "JS.app.API.CONSUMER.CREATE.@.c", pushing("shared.@")),
    check: (use) => reachesSubscriber(use, use.user, "app.shared.@"),
  },
  importer_pulls: {
    place: "PARTNER",
    permissions: allow("JS.app.API.CONSUMER.> $JS.ACK.>"),
    prepare: pulling,
    check: (use) => works(use, { apiPrefix: "JS.app.API" }),
  },
  exporter_pushes_to_importers_stream: {
    permissions: allow("$JS.API.CONSUMER.> shared.@"),
    prepare: steps(async (use) => createSink(use, await use.other("PARTNER"), "app.shared.@"), push("shared.@")),
    check: storedAt("PARTNER"),
  },
  leaf_pushes_to_own_stream: {
    place: "leaf",
    permissions: allow("$JS.hub.API.CONSUMER.CREATE.@.>", "_INBOX.> @.to"),
    async prepare(use) {
      await createSink(use, await use.other("edge"), "@.to");
      await askAt(use, await use.other("edge"), "$JS.hub.API.CONSUMER.CREATE.@.c", pushing("@.to"));
    },
    check: storedAt("edge"),
  },
  leaf_mirrors_with_shared_inbox: {
    place: "leaf",
    permissions: allow(COPY, "_INBOX.> $JS.M.> $JSC.R.>"),
    prepare: copying("mirror"),
    check: storedAt("edge"),
  },
  leaf_sources_with_prefix_and_shared_inbox: {
    place: "leaf",
    permissions: allow(COPY, "_INBOX.> $JSC.R.> @.deliver.>"),
    prepare: copying("sources", { deliver: "@.deliver" }),
    check: storedAt("edge"),
  },
  client_of_edge_pulls_from_hub: {
    place: "edge",
    permissions: allow("$JS.hub.API.CONSUMER.INFO.@.c $JS.hub.API.CONSUMER.MSG.NEXT.@.c $JS.ACK.@.c.>"),
    prepare: pulling,
    check: (use) => works(use, { domain: "hub" }),
  },
  scoped_deployer: {
    place: "scoped",
    permissions: DEPLOYER,
    prepare: steps(sink("@.out.>"), republish("user")),
    check: stored,
  },
  scoped_worker: {
    place: "scoped",
    permissions: allow(WORKER.replaceAll("@", "{{name()}}"), "_INBOX_{{name()}}.>"),
    inboxPrefix: "_INBOX_@",
    prepare: pulling,
    check: works,
  },
  stan_application: {
    permissions: allow(
      "_STAN.discover.hub _STAN.discover.hub.pings _STAN.close.hub _STAN.pub.hub.> _STAN.sub.hub _INBOX.>",
      "_INBOX.> _STAN.acks.>",
    ),
    async check(use) {
      const client = await use.stan();
      const subscription = await client.subscribe(use.id);
      await client.publish(use.id, use.payload);
      assert.equal((await subscription.take(1))[0]?.text, use.payload);
    },
    isOurs: true,
  },
  device_by_pattern_writes_readings: {
    permissions: allow(">", ">"),
    prepare: sink("sensors.@.>"),
    async check(use) {
      await (await use.device(use.id)).client.publishAsync(named(use, "sensors/@/bar"), use.payload, { qos: 1 });
      await stored(use);
    },
    isOurs: true,
  },
  device_by_pattern_reads_commands: {
    permissions: allow("$JS.API.> commands.>", ">"),
    prepare: (use) =>
      ask(use, use.user, "STREAM.UPDATE.@", { ...SOURCE, republish: { src: "@.in.>", dest: "commands.@.>" } }),
    async check(use) {
      const { client, inbox } = await use.device(use.id);
      await client.subscribeAsync(named(use, "commands/@/#"));
      await storeUntil(use, () => inbox.some(({ payload }) => String(payload) === use.payload));
    },
    isOurs: true,
  },
};
