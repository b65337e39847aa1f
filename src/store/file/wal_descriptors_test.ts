/** The write-ahead log when file descriptors are scarce. */
import assert from "node:assert/strict";
import { FileFailed } from "../../ports/files.ts";
import { messagesOf, put, startWhole, textOf } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

Deno.test("a flush is logged although opening the index has closed the data file", async () => {
  const options = { walSegmentSize: 1024 * 1024, fileDescriptorsLimit: 1 };
  const place = new Place();
  const { foo: { messages } } = await place.withChannel(options);
  for (const text of ["a", "b", "c"]) {
    put(messages, "foo", messages.last + 1, text);
    await messages.flush();
  }
  const store = new Place(place.files.afterCrash(() => 0)).open(options);
  const recovered = (await startWhole(store)).channels.get("foo")!.store.messages;
  assert.deepEqual((await messagesOf(recovered)).map(textOf), ["a", "b", "c"]);
  await store.close();
});

Deno.test("a flush fsyncs its open files while no descriptor is free for the log", async () => {
  const place = new Place();
  const { store, foo: { messages } } = await place.withChannel({ walSegmentSize: 1024 * 1024 });
  put(messages, "foo", 1, "a");
  await messages.flush();
  // The first flush renames the slice's files. A large one opens them again and bypasses the log.
  put(messages, "foo", 2, "b".repeat(200_000));
  await messages.flush();
  const { open } = place.files;
  place.files.open = (path) => {
    throw new FileFailed("too-many-open", path, "too many open files");
  };
  put(messages, "foo", 3, "c");
  await messages.flush();
  place.files.open = open;
  const recovered = await startWhole(new Place(place.files.afterCrash(() => 0)).open());
  assert.equal(recovered.channels.get("foo")!.store.messages.last, 3);
  await store.close();
});
