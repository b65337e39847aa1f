/** Reads `nats_server.txt`, which explains its format. */
import assert from "node:assert/strict";

export interface Row {
  readonly kind: string;
  /** The rest of the row's heading. */
  readonly place: string;
  readonly status: string;
  /** One of the row's names; each alias is a row of its own. */
  readonly name: string;
  readonly sample: string;
  readonly note: string;
}

function readRows(): Row[] {
  let [kind, place] = ["", ""];
  return Deno.readTextFileSync(new URL("nats_server.txt", import.meta.url)).split(/\r?\n/).flatMap((line) => {
    if (line === "" || line.startsWith("#")) return [];
    const heading = /^\[(\w+)\] (.*)$/.exec(line);
    if (heading !== null) [, kind = "", place = ""] = heading;
    if (heading !== null) return [];
    const match = /^(works|inert|refused|absent) ([^: ]+)(?:: (.*?))?(?: => (.*))?$/.exec(line);
    assert.ok(match, line);
    const [, status = "", names = "", sample = "", note = ""] = match;
    assert.ok(status === "works" || note !== "", `a note is missing: ${line}`);
    return names.split("|").map((name) => ({ kind, place, status, name, sample, note }));
  });
}

export const ROWS: readonly Row[] = readRows();

/** Whether the row's note names another test that covers it. */
export function isDelegated({ status, note }: Row): boolean {
  return status === "works" && note !== "";
}

/** Checks every row of a kind that no other test covers, and reports all wrong rows at once. */
export async function checkRows(kind: string, faultOf: (row: Row) => unknown): Promise<void> {
  const rows = ROWS.filter((row) => row.kind === kind && !isDelegated(row));
  assert.ok(rows.length > 0);
  const faults: string[] = [];
  for (const row of rows) {
    const fault = await faultOf(row);
    if (fault !== undefined) faults.push(`${row.status} ${row.name} in ${row.place}: ${fault}`);
  }
  assert.ok(faults.length === 0, faults.join("\n"));
}
