import { utf8 } from "../../wire/frames.ts";
import assert from "node:assert/strict";
import type { Message } from "../messages/message.ts";
import { DenyList } from "../security/mod.ts";
import { ownSubjects, SubjectFilter } from "./subject_filter.ts";

function messageOn(subject: string): Message {
  const buffer = new TextEncoder().encode(subject);
  return { buffer, subjectStart: 0, subjectEnd: buffer.length, subjectText: subject } as unknown as Message;
}

Deno.test("the Raft subjects of a cluster do not cross a leaf connection", () => {
  const passed = (name: string | undefined) => {
    const filter = new SubjectFilter({ deny: ownSubjects({ name }) });
    const subjects = [
      "$JS.API.INFO",
      "$JS.shop.API.INFO",
      "_STAN.raft.c.n.a.d",
      "_STAN.raft.c.who",
      "_INBOX.x",
      "orders",
    ];
    return subjects.filter((subject) => {
      const isAdmitted = filter.admits(messageOn(subject));
      assert.equal(filter.admitsSome(utf8(subject)), isAdmitted);
      return isAdmitted;
    });
  };
  const always = ["_INBOX.x", "orders"];
  assert.deepEqual(passed("office"), ["$JS.shop.API.INFO", ...always]);
  assert.deepEqual(passed(undefined), ["$JS.shop.API.INFO", "_STAN.raft.c.n.a.d", "_STAN.raft.c.who", ...always]);
  // Admin commands may cross.
  assert.ok(new SubjectFilter({ deny: ownSubjects({ name: "office" }) }).admits(messageOn("_STAN.raft.c.node.remove")));
});

Deno.test("ordinary interest is not compared with the server's own subjects", () => {
  const { covers, denies } = DenyList.prototype;
  const filter = new SubjectFilter({ deny: ownSubjects({ name: "office" }) });
  DenyList.prototype.covers = DenyList.prototype.denies = () => assert.fail("the list was searched");
  try {
    for (const pattern of ["orders.1", "orders.>", "*.API.>", ">", "_INBOX.x"]) {
      assert.ok(filter.admitsSome(utf8(pattern)));
    }
  } finally {
    Object.assign(DenyList.prototype, { covers, denies });
  }
  assert.ok(!filter.admitsSome(utf8("$JS.API.*")));
  assert.ok(!new SubjectFilter({ deny: ["$JS.>", "orders.>"] }).admitsSome(utf8("orders.*")));
  assert.ok(!new SubjectFilter({ allow: ["$JS.>"] }).admitsSome(utf8("orders.1")));
});
