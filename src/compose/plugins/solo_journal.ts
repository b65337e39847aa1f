/** The journal of a standalone server. */
import type { JournalPlugin } from "../registry.ts";
import { SoloJournal } from "../../server/solo_journal.ts";

export const soloJournal: JournalPlugin = {
  check() {},
  wrap: (store) => store,
  open({ system: { clock }, gathers, onFatal }) {
    return new SoloJournal({
      clock,
      firstIndex: 1,
      batchesPublishes: gathers,
      onFatal: (failure) => onFatal(failure.message, 1),
    });
  },
};
