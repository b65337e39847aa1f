/** Stream imports: each matching interest gets a shadow subscription in the exporting account. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import {
  type AccountExport,
  type AccountImport,
  type ImportNames,
  namesOf,
  wantedThere,
} from "../../../protocol/accounts/imports_exports.ts";
import { beyond } from "../../../protocol/provenance.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import type { Account, Carrier, Crossing, InterestListener, ServerLink, Trace } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";
import {
  CALLOUT_INBOX,
  CALLOUT_SUBJECT,
  type Interest,
  NatsSubscription,
  type RemoteInterest,
  type Target,
} from "../subjects/mod.ts";
import { ImportSubscription } from "./import_subscription.ts";

interface Stream extends ImportNames {
  readonly exporter: Account;
  readonly crossing: Crossing;
  readonly isUninvited: boolean;
}

/** The shadow of an interest in the exporting account. It shares a queue group with that account's own members. */
class ShadowSubscription extends ImportSubscription {
  readonly exporter: Account;

  constructor(target: Target, subject: ByteText, { queue }: Interest, exporter: Account) {
    super(target, subject, queue);
    this.exporter = exporter;
  }
}

type Give = (message: Message, carrier: Carrier) => boolean;

const UNTRACED: Carrier = {
  hand: (subscription, message) => subscription.target.deliver(subscription, message),
  pass: (link, account, message, queues) => link.send(account, message, queues),
};

/** Delivers an imported message to the interest that a shadow stands for. */
export class StreamImporter implements Target {
  readonly interest: Interest;
  readonly #give: Give;
  readonly #stream: Stream;

  constructor(interest: Interest, give: Give, stream: Stream) {
    this.interest = interest;
    this.#give = give;
    this.#stream = stream;
  }

  /** Whether the importer has added the import itself, to a public export in an account JWT. */
  get isUninvited(): boolean {
    return this.#stream.isUninvited;
  }

  deliver(shadow: NatsSubscription, message: Message, trace?: Trace): boolean {
    const subject = message.subjectText;
    // The requests and responses of an auth callout carry credentials.
    if (subject === CALLOUT_SUBJECT || subject.startsWith(CALLOUT_INBOX)) return false;
    // Service requests are not imported as streams, because they could return to the account that they came from.
    if (message.crossed) return false;
    const imported = readdressed(message, latin1Bytes(this.#stream.inwards(subject)));
    imported.provenance = beyond(message.provenance);
    return this.#give(imported, trace?.enterStream(this.#stream.crossing, shadow, imported) ?? UNTRACED);
  }
}

export class StreamImports implements InterestListener {
  readonly #importer: Account;
  readonly #streams: readonly Stream[];
  readonly #shadows = new Map<Interest, readonly ShadowSubscription[]>();

  constructor(
    importer: Account,
    imports: readonly AccountImport[],
    relied: ReadonlyMap<AccountImport, AccountExport | undefined>,
    account: (name: string) => Account,
  ) {
    this.#importer = importer;
    this.#streams = imports.map((one) => {
      const crossing = { account: importer, allowsTrace: one.allowsTrace === true };
      const isUninvited = relied.get(one)?.isOpenToAnyone === true;
      return { ...namesOf(one), exporter: account(one.account), crossing, isUninvited };
    });
  }

  added(interest: Interest): void {
    if (interest instanceof ImportSubscription) return;
    const give: Give = interest instanceof NatsSubscription
      ? (message, carrier) => carrier.hand(interest, message)
      : (message, carrier) => this.#send(interest as RemoteInterest<ServerLink>, message, carrier);
    const shadows: ShadowSubscription[] = [];
    for (const stream of this.#streams) {
      const subject = wantedThere(stream, interest.subject);
      if (subject !== undefined) {
        const target = new StreamImporter(interest, give, stream);
        shadows.push(new ShadowSubscription(target, subject, interest, stream.exporter));
      }
    }
    if (shadows.length === 0) return;
    this.#shadows.set(interest, shadows);
    for (const shadow of shadows) shadow.exporter.add(shadow);
  }

  removed(interest: Interest): void {
    const shadows = this.#shadows.get(interest);
    if (shadows === undefined) return;
    this.#shadows.delete(interest);
    for (const shadow of shadows) shadow.exporter.remove(shadow);
  }

  close(): void {
    for (const interest of [...this.#shadows.keys()]) this.removed(interest);
  }

  /** Sends a message to another server once. Of several matching interests, only the first sends it. */
  #send(interest: RemoteInterest<ServerLink>, message: Message, carrier: Carrier): boolean {
    const { route, queue } = interest;
    const { name, cache } = this.#importer;
    if (message.origin === route) return false;
    if (queue !== undefined) return carrier.pass(route, name, message, [queue]);
    const { remotes } = cache.find(message.buffer, 0, message.subjectEnd);
    return remotes.find((other) => other.route === route) === interest && carrier.pass(route, name, message, []);
  }
}
