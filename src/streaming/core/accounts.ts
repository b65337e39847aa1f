/** The streams of each account. Names and subjects are unique only within an account. */
import { qualifiedName, STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import { overlap } from "../../protocol/subjects/subjects.ts";
import type { AccountStreams, State, Stream, StreamChannel } from "./state.ts";

/** Stands in for an account without streams. It is never changed. */
const NO_STREAMS = newAccountStreams();

function newAccountStreams(): AccountStreams {
  return { streams: new Map(), subjects: new SubjectMap(), usage: new Map() };
}

export function streamsOf({ accounts }: State, account: string): AccountStreams {
  return accounts.get(account) ?? NO_STREAMS;
}

/** Returns the streams of the state's account that capture some subject which `pattern` matches. */
export function streamsCapturing(state: State, pattern: string): StreamChannel[] {
  const { streams, subjects, lacksSubjects } = streamsOf(state, state.account);
  if (!lacksSubjects) return [...subjects.valuesOverlapping(pattern)].flatMap((name) => streams.get(name) ?? []);
  return [...streams.values()].filter(({ stream }) => stream.config.subjects.some((own) => overlap(own, pattern)));
}

/**
 * Returns a live view of the state for reading, in which `streams` and `subjects` hold only one account's streams, under
 * their plain names.
 */
export function accountState(state: State, account: string): State {
  return Object.create(state, {
    account: { value: account },
    streams: { get: () => streamsOf(state, account).streams },
    subjects: { get: () => streamsOf(state, account).subjects },
  });
}

/** Makes a new or updated stream known by its name and subjects. `added` maps the new ones, by default all, to the name. */
export function registerStream(state: State, channel: StreamChannel, added?: SubjectMap<string>): void {
  const { account, config: { name, subjects } } = channel.stream;
  const own = state.accounts.get(account) ?? newAccountStreams();
  state.accounts.set(account, own);
  state.streams.set(qualifiedName(account, name), channel);
  own.streams.set(name, channel);
  own.subjects.absorb(added ?? SubjectMap.of(subjects, name));
}

export function unregisterSubjects(state: State, { account }: Stream, subjects: readonly string[]): void {
  const registered = streamsOf(state, account).subjects;
  for (const subject of subjects) registered.delete(subject);
}

export function unregisterStream(state: State, channel: StreamChannel): void {
  const { account, config: { name, subjects } } = channel.stream;
  const own = state.accounts.get(account)!;
  state.streams.delete(qualifiedName(account, name));
  own.streams.delete(name);
  unregisterSubjects(state, channel.stream, subjects);
  if (own.streams.size === 0 && account !== STREAMING_ACCOUNT) state.accounts.delete(account);
}
