import { readableSpans } from '../access/permissions';
import type { Bytes } from '../api/bytes';
import { call, session } from '../api/client';
import { lease, range, type Lease } from '../api/keys';
import { covers, prefixSpan, rangeOf, type Span } from '../api/spans';
import type { Int64 } from '../api/types';

/** A browser opens at most six connections to a server. */
export const concurrency = 4;

const leasesPerMatch = 20;
const pageKeys = 2000;

/** The most keys that are read to find the leases of a restricted user. */
export const maxSearchedKeys = 50_000;

export interface LeaseList {
  ids: Int64[];
  /** Null if the user may read all keys. Otherwise the leases were found through these keys of theirs. */
  readableKeys: Map<Int64, Bytes[]> | null;
  isComplete: boolean;
}

export interface LeaseScan<T> {
  found: T[];
  examined: number;
  list: LeaseList;
}

/** The server lists the leases only to a user who may read all of their keys. */
export async function listLeases(signal: AbortSignal): Promise<LeaseList> {
  const readable = await readableSpans(session.value.user);
  if (!readable.some((span) => covers(span, prefixSpan('')))) {
    return leasesOfKeys(readable, signal);
  }
  const { leases = [] } = await call<{ leases?: { ID: Int64 }[] }>('/v3/lease/leases', {}, signal);

  // The server's order, by remaining time, would move the rows with every keep-alive.
  return { ids: leases.map(({ ID }) => ID).toSorted(), readableKeys: null, isComplete: true };
}

async function leasesOfKeys(readable: Span[], signal: AbortSignal): Promise<LeaseList> {
  const readableKeys = new Map<Int64, Bytes[]>();
  const unread = [...readable];
  for (let searched = 0; unread.length > 0 && searched < maxSearchedKeys; ) {
    const span = unread.shift()!;
    const { pairs, more } = await range(rangeOf(span), { limit: pageKeys, keysOnly: true, signal });
    for (const { key, lease: id } of pairs.filter((pair) => pair.lease !== '0')) {
      const keys = readableKeys.get(id) ?? [];
      keys.push(key);
      readableKeys.set(id, keys);
    }
    searched += pairs.length;
    if (more) {
      unread.unshift({ start: `${pairs.at(-1)!.key}\0`, end: span.end });
    }
  }
  return { ids: [...readableKeys.keys()].toSorted(), readableKeys, isComplete: unread.length === 0 };
}

/** Reads leases one by one, which is the only way to learn their keys. It stops after enough results, or a bounded number of leases. */
export async function scanLeases<T>(list: LeaseList, wanted: number, select: (one: Lease) => T[], signal: AbortSignal) {
  const { ids, readableKeys } = list;
  const read = async (id: Int64): Promise<Lease> =>
    readableKeys ? { ...(await lease(id, false, signal)), keys: readableKeys.get(id) ?? [] } : lease(id, true, signal);
  const scan: LeaseScan<T> = { found: [], examined: 0, list };
  while (scan.examined < Math.min(ids.length, wanted * leasesPerMatch) && scan.found.length < wanted) {
    const leases = await Promise.all(ids.slice(scan.examined, scan.examined + concurrency).map(read));
    scan.found.push(...leases.filter(({ remaining }) => remaining >= 0).flatMap(select));
    scan.examined += leases.length;
  }
  return scan;
}
