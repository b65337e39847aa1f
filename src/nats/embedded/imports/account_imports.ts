/** Applies the accounts' imports, at the start and after each change. */
import { type AccountImport, exportFor, type ImportingAccount } from "../../../protocol/accounts/imports_exports.ts";
import type { Account } from "../delivery/mod.ts";
import { type Interest, RemoteInterest } from "../subjects/mod.ts";
import { type ServiceHost, ServiceImport } from "./service_import.ts";
import { StreamImports } from "./stream_imports.ts";

export interface ImportHost extends ServiceHost {
  account(name: string): Account;
}

/** The active imports of one account. */
interface InEffect {
  /** The options that they were built from, as text for comparison. */
  readonly optionsText: string;
  readonly streams: StreamImports | undefined;
  readonly services: readonly ServiceImport[];
}

export class AccountImports {
  readonly #host: ImportHost;
  readonly #inEffect = new Map<string, InEffect>();

  constructor(host: ImportHost) {
    this.#host = host;
  }

  /** Unchanged imports are kept, together with their pending requests. */
  change(changed: readonly ImportingAccount[], find: (name: string) => ImportingAccount | undefined): void {
    for (const { name, imports = [] } of changed) this.#set(name, imports, find);
  }

  /** Ends the pending requests and their timers. */
  close(): void {
    for (const name of [...this.#inEffect.keys()]) this.#set(name, [], () => undefined);
  }

  #set(name: string, imports: readonly AccountImport[], find: (name: string) => ImportingAccount | undefined): void {
    const relied = new Map(imports.map((one) => {
      const exporter = find(one.account);
      return [one, exporter && exportFor(one, exporter)];
    }));
    const optionsText = JSON.stringify([imports, [...relied.values()]]);
    const before = this.#inEffect.get(name);
    if ((before?.optionsText ?? "[[],[]]") === optionsText) return;
    const importer = this.#host.account(name);
    before?.streams?.close();
    for (const service of before?.services ?? []) service.close();
    const streams = imports.filter(({ kind }) => kind === "stream");
    const services = imports.flatMap((one) => {
      if (one.kind === "stream") return [];
      return [
        new ServiceImport(one, relied.get(one), { importer, exporter: this.#host.account(one.account) }, this.#host),
      ];
    });
    for (const service of services) service.serveDomain(services);
    const own = streams.length === 0
      ? undefined
      : new StreamImports(importer, streams, relied, (other) => this.#host.account(other));
    importer.streams = own;
    this.#inEffect.set(name, { optionsText, streams: own, services });
    if (own === undefined) return;
    const present: Interest[] = [];
    importer.tree.forEach((interest: Interest) => {
      const isMembers = interest instanceof RemoteInterest && interest.route.relation === "member";
      if (!isMembers) present.push(interest);
    });
    for (const interest of present) own.added(interest);
  }
}
