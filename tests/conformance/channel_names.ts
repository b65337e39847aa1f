/** Checks that a file store keeps channels of any name apart, whatever its file system makes of names. */
import assert from "node:assert/strict";
import type { Store } from "../../src/ports/store.ts";
import { AWKWARD_NAMES } from "../support/store/awkward_names.ts";
import { messagesOf, put, start, textOf } from "../support/store/store_messages.ts";

/** The server admits only one of two names that differ in case, but a store must not depend on that. */
export const STORED_NAMES: readonly string[] = [...AWKWARD_NAMES, "Plant", "padded", "padded ", "\ufeffplant"];

/** Creates each channel with one message, which is its name. */
export async function storeNames(store: Store, names: readonly string[]): Promise<void> {
  for (const name of names) {
    assert.equal(store.obstacleTo?.(name), undefined);
    const { messages } = await store.createChannel(name);
    put(messages, name, 1, JSON.stringify(name));
    await messages.flush();
  }
}

/** Recovers a store, which must hold what {@link storeNames} has stored and nothing else. */
export async function assertNames(store: Store, names: readonly string[]): Promise<void> {
  const { channels, losses = [] } = await start(store);
  assert.deepEqual([[...channels.keys()].sort(), losses], [names.toSorted(), []]);
  for (const [name, { store: { messages } }] of channels) {
    assert.deepEqual((await messagesOf(messages)).map(textOf), [JSON.stringify(name)]);
  }
}

/** `open` returns a store on the same directory each time, and `folders` the directories in that. */
export async function namesSurvive(open: () => Store, folders: () => string[]): Promise<void> {
  const first = open();
  await start(first);
  await storeNames(first, STORED_NAMES);
  await first.close();
  const second = open();
  await assertNames(second, STORED_NAMES);
  for (const name of STORED_NAMES) await second.deleteChannel(name);
  assert.deepEqual(folders(), []);
  await storeNames(second, STORED_NAMES.toReversed());
  await second.close();
  const third = open();
  await assertNames(third, STORED_NAMES);
  await third.close();
}
