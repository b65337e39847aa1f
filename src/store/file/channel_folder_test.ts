/** A store in a directory that also contains foreign files. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { contents, writeFile } from "../../../tests/support/store/store_fixtures.ts";
import { limitsWith, putMany, start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { FileFailed } from "../../ports/files.ts";
import { VERSION_SIZE, versionBytes } from "./format/mod.ts";

/** Writes files, creating their directories. */
function put(place: Place, ...paths: string[]): void {
  for (const path of paths) {
    place.files.makeDirectory(path.slice(0, path.lastIndexOf("/")));
    writeFile(place.files, path, new TextEncoder().encode(path));
  }
}

/** The names of the foreign files in the directory. */
function foreign(place: Place): string[] {
  return [...contents(place.files, "/data").keys()].filter((path) => /photo|notes|\.txt/.test(path)).sort();
}

Deno.test("only folders with the store's files are channels", async () => {
  const place = new Place();
  put(place, "/data/photos/one.jpg", "/data/photos/msgs.1.txt", "/data/backup/foo/subs.dat", "/data/notes.txt");
  place.files.makeDirectory("/data/empty");
  const before = foreign(place);
  const fresh = place.open();
  assert.equal(await fresh.recover(), undefined, "nothing was ever stored here");
  await fresh.close();
  await (await place.withChannel()).store.close();
  const again = place.open();
  assert.deepEqual([...(await start(again)).channels.keys()], ["foo"]);
  await again.close();
  assert.deepEqual(foreign(place), before);
});

Deno.test("either subs.dat or a message file makes a directory a channel", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel({ limits: limitsWith({}) });
  putMany(foo.messages, "foo", 1, 3);
  await store.close();
  place.files.remove("/data/foo/subs.dat");
  // As nodes of the Go server's clusters leave them.
  place.files.makeDirectory("/data/quiet");
  writeFile(place.files, "/data/quiet/subs.dat", versionBytes());
  assert.equal(versionBytes().length, VERSION_SIZE);
  const again = place.open();
  const { channels } = await start(again);
  assert.deepEqual([...channels].map(([name, { store: { messages } }]) => [name, messages.count]), [
    ["foo", 3],
    ["quiet", 0],
  ]);
  await again.close();
});

Deno.test("deleting a channel removes only the store's files, and it is recreated empty", async () => {
  for (const replicated of [false, true]) {
    const log = new RecordingLog();
    const place = new Place();
    place.log = log;
    const { store, foo } = await place.withChannel({ sliceMaxMessages: 2, replicated });
    putMany(foo.messages, "foo", 1, 5);
    await foo.messages.flush();
    put(place, "/data/foo/damaged/msgs.9.dat", "/data/foo/msgs.1.dat.bak");
    await store.deleteChannel("foo");
    assert.equal(place.files.exists("/data/foo"), false, "nothing was in it but the store's");
    const { messages } = await store.createChannel("foo");
    putMany(messages, "foo", 1, 5);
    await messages.flush();
    put(place, "/data/foo/photos/one.jpg", "/data/foo/notes", "/data/foo/damaged/notes", "/data/foo/msgs.1.txt");
    const before = foreign(place);
    await store.deleteChannel("foo");
    assert.deepEqual([...contents(place.files, "/data/foo").keys()].sort(), [
      "damaged/notes",
      "msgs.1.txt",
      "notes",
      "photos/one.jpg",
    ]);
    assert.deepEqual(foreign(place), before);
    assert.equal(
      log.lines.at(-1),
      'INF Folder "/data/foo" of the deleted channel "foo" stays: in it are files that are not this server\'s: ' +
        '"damaged", "msgs.1.txt", "notes" and 1 more',
    );
    const rebuilt = await store.createChannel("foo");
    assert.equal(rebuilt.messages.last, 0);
    await store.close();
    assert.deepEqual(foreign(place), before);
  }
});

Deno.test("an unreadable directory does not prevent startup, and is not used", async () => {
  const place = new Place();
  const log = new RecordingLog();
  place.log = log;
  await (await place.withChannel()).store.close();
  put(place, "/data/lost+found/one.txt");
  const { files } = place;
  const list = files.list.bind(files);
  files.list = (path) => {
    if (path === "/data/lost+found") throw new FileFailed("denied", path, `cannot list ${path}: EACCES`);
    return list(path);
  };
  const store = place.open();
  assert.deepEqual([...(await start(store)).channels.keys()], ["foo"]);
  assert.deepEqual(log.lines.filter((line) => line.startsWith("WRN")), [
    "WRN Folder \"/data/lost+found\" cannot be read, and is taken for none of this store's. If it is a channel's, stop " +
    "this server and let its user read it",
  ]);
  await assert.rejects(async () => await store.createChannel("lost+found"), {
    code: "refused",
    message: 'channel "lost+found" cannot be stored: cannot list /data/lost+found: EACCES',
  });
  await store.close();
});

Deno.test("a new channel never replaces a foreign file or unrecovered messages", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 3);
  await foo.messages.flush();
  put(place, "/data/notes.txt", "/data/restored/msgs.1.dat", "/data/photos/one.jpg");
  const before = contents(place.files, "/data");
  const refused = async (name: string, problem: string) => {
    const message = `channel ${JSON.stringify(name)} cannot be stored: ${problem}`;
    assert.equal(store.obstacleTo!(name), message);
    await assert.rejects(async () => await store.createChannel(name), { code: "refused", message });
  };
  for (const name of ["server.dat", "clients.dat", "notes.txt"]) {
    await refused(name, "something else than a folder has its name in the store's folder");
  }
  await refused(
    "restored",
    "its folder holds messages that were not there, or could not be read, when the server started",
  );
  assert.deepEqual(contents(place.files, "/data"), before);
  assert.equal(store.obstacleTo!("foo"), undefined);
  assert.equal(store.obstacleTo!("photos"), undefined);
  // A channel may share a directory with foreign files. If it cannot be created, they are left untouched.
  place.files.onCall = ({ path }) => path.startsWith("/data/photos/subs.dat") ? { code: "full" } : undefined;
  await assert.rejects(async () => await store.createChannel("photos"), { code: "full" });
  place.files.onCall = undefined;
  assert.deepEqual([...contents(place.files, "/data/photos").keys()], ["one.jpg"]);
  await store.close();
});
