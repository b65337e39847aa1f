/** This server's version, and the versions that it is compatible with. */
import { JETSTREAM_NATS_VERSION } from "../protocol/nats_version.ts";

/** The version of the Go server that this server is compatible with; shown in logs and monitoring. */
export const VERSION = "0.25.6";

/** The NATS server version that the embedded server is compatible with. */
export const NATS_VERSION = "2.9.24";

/** The commit and date of a release build. Both are empty when running from source. */
export interface Build {
  readonly commit: string;
  readonly date: string;
}

/** `scripts/bundle.ts` appends the values after these colons in a bundle. */
const STAMPS = ["stamped commit:", "stamped date:"] as const;

export const BUILD: Build = { commit: stamped(STAMPS[0]), date: stamped(STAMPS[1]) };

function stamped(text: string): string {
  return text.slice(text.indexOf(":") + 1);
}

/** This project's own version. It grows with each release, while clients and pages see {@link VERSION}. */
export const RELEASE = "1.8.0";

/** `git archive`, which also makes GitHub's source archives, substitutes the commit here. */
const ARCHIVED = "$Format:%H$";

/** Empty unless the sources come from an archive. */
export const ARCHIVED_COMMIT: string = ARCHIVED.startsWith("$") ? "" : ARCHIVED;

/**
 * Returns the output of `-version`. `recorded` returns the commit that git or npm recorded with the sources, or an empty
 * string.
 */
export function ownVersionText(recorded: () => string, jetstream = false): string {
  return versionText(BUILD, ARCHIVED_COMMIT === "" && BUILD.commit === "" ? recorded() : ARCHIVED, jetstream);
}

/** Scripts read the words of the first line by position, so the release and its commit come after them. */
export function versionText({ commit, date }: Build, archived: string, jetstream = false): string {
  const nats = jetstream ? JETSTREAM_NATS_VERSION : NATS_VERSION;
  const versions = `nats-streaming-server version ${VERSION}, nats-server: v${nats}`;
  const first = commit === "" ? versions : `${versions}, git commit: ${commit}, built: ${date}`;
  const origin = commit || (archived.startsWith("$") ? "" : archived.slice(0, 10));
  return `${first}\nnats-streaming-deno ${RELEASE}${origin === "" ? "" : `, git commit: ${origin}`}\n`;
}
