import assert from "node:assert/strict";
import { Place } from "../../../../tests/support/store/store_place.ts";

Deno.test("callers share the next fsync of a directory, and it stays changed until one has covered the change", async () => {
  const place = new Place();
  const { directories } = place.context();
  const pending = () => [...directories.syncSteps()].flat().length;
  const syncs = place.holdSyncs();
  for (let round = 0; round < 2; round++) {
    const directory = directories.changed("/data");
    const all = [directory.sync(), directory.sync(), directory.sync()];
    assert.deepEqual([await syncs.release(), await syncs.release(), await syncs.release(), pending()], [1, 1, 0, 0]);
    await Promise.all(all);
  }
  // The change falls into the first fsync, or into a second one that had nothing left to do.
  for (const count of [1, 2]) {
    const directory = directories.changed("/data");
    const all = Array.from({ length: count }, () => directory.sync());
    if (count === 2) await syncs.release();
    directories.changed("/data");
    assert.deepEqual([await syncs.release(), pending()], [1, 1]);
    await Promise.all(all);
  }
  place.fail(/^sync/);
  await assert.rejects(directories.changed("/data").sync());
  assert.equal(pending(), 1);
  place.fail();
  assert.deepEqual([await place.callsOf(() => directories.keep("/data")), pending()], [["sync /data"], 0]);
});

Deno.test("changed directories are fsynced 32 at a time, except those that are gone", () => {
  const place = new Place();
  const { directories } = place.context({ sync: false });
  for (let i = 0; i < 34; i++) {
    if (i > 0) place.files.makeDirectory(`/data/${i}`);
    directories.keep(`/data/${i}`);
  }
  assert.deepEqual([...directories.syncSteps()].map(({ length }) => length), [31, 2]);
});
