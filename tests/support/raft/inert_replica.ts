/** The members of a replica that tests of the Raft journal rarely need. They do nothing. */
import type { HealthProblems, Lack } from "../../../src/ports/journal.ts";
import type { InheritedState } from "../../../src/ports/predecessor.ts";
import type { Corruption } from "../../../src/ports/store.ts";

export class InertReplica {
  readonly digest = 0;
  readonly digestScheme = 0;
  readonly damages: readonly Corruption[] = [];
  readonly troubles: HealthProblems = { failure: "", warnings: [] };

  attend(): void {}
  spare(): void {}
  settle(): void {}
  empty(): void {}
  doubt(): void {}
  endDoubt(): void {}
  belongTo(): void {}

  knows(): boolean {
    return true;
  }

  lacks(_snapshot: Uint8Array): readonly Lack[] {
    return [];
  }

  snapshotOf(): Uint8Array {
    throw new Error("this replica cannot import a Go server's state");
  }

  records(): InheritedState {
    throw new Error("this replica cannot export its state");
  }
}
