/** Which server this is and which it stands for. */
import { JETSTREAM_NATS_VERSION } from "../protocol/nats_version.ts";

/** The version of the Go server that this server is compatible with; shown in logs and monitoring. */
export const VERSION = "0.25.6";

/** The NATS server version that the embedded server stands for. */
export const NATS_VERSION = "2.9.24";

/** What a release was made of, and when. Both are empty in the sources. */
export interface Build {
  readonly commit: string;
  readonly date: string;
}

/** A bundle has the values behind these colons: `scripts/bundle.ts` puts them there. */
const STAMPS = ["stamped commit:", "stamped date:"] as const;

export const BUILD: Build = { commit: stamped(STAMPS[0]), date: stamped(STAMPS[1]) };

function stamped(text: string): string {
  return text.slice(text.indexOf(":") + 1);
}

/** This project's own version: grows with each release, while {@link VERSION} is what clients and pages get. */
export const RELEASE = "1.4.0";

/** Where the sources come from an archive that git made, as those of GitHub and its like do, it put the commit in here. */
const ARCHIVED = "$Format:%H$";

/** What `-version` prints. `noted`: the commit that git or npm has noted beside the sources, empty where there is none. */
export function ownVersionText(noted: () => string, jetstream = false): string {
  return versionText(BUILD, ARCHIVED.startsWith("$") && BUILD.commit === "" ? noted() : ARCHIVED, jetstream);
}

/** Scripts take words of the first line by their place, so that a release tells its origin behind them. */
export function versionText({ commit, date }: Build, archived: string, jetstream = false): string {
  const nats = jetstream ? JETSTREAM_NATS_VERSION : NATS_VERSION;
  const versions = `nats-streaming-server version ${VERSION}, nats-server: v${nats}`;
  const first = commit === "" ? versions : `${versions}, git commit: ${commit}, built: ${date}`;
  const origin = commit || (archived.startsWith("$") ? "" : archived.slice(0, 10));
  return `${first}\nnats-streaming-deno ${RELEASE}${origin === "" ? "" : `, git commit: ${origin}`}\n`;
}
