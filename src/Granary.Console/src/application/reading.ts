import { toText, type Bytes } from '../api/bytes';
import { get, type KeyValue } from '../api/keys';
import type { Span } from '../api/spans';
import { childrenOf } from '../keys/children';

/** The most folders that are listed below one prefix. */
export const maxFolders = 200;

const maxExamined = 50_000;
const scanPageKeys = 1000;

/** What a part of the view reads from. */
export interface Source {
  /** The folder of the ServiceId. */
  service: Bytes;
  /** The keys that the user may read. No other key is requested. */
  readable: Span[];
  /** Changes when the user asks for a refresh. */
  refreshes: number;
}

export interface KeyPage {
  keys: Bytes[];
  /** Where the next page starts; null after the last one. */
  next: Bytes | null;
  examined: number;
}

export interface Listing {
  prefix: Bytes;
  from: Bytes | null;
  size: number;
  matches: (key: Bytes) => boolean;
  onProgress?: (examined: number) => void;
}

export async function foldersOf(prefix: Bytes, readable: Span[], signal: AbortSignal): Promise<Bytes[]> {
  const { entries } = await childrenOf(prefix, '/', readable, null, maxFolders, null, signal);
  return entries.filter(({ isFolder }) => isFolder).map(({ key }) => key);
}

/** Lists a page of matching keys. It examines a bounded number, so a page can be short or empty although another follows. */
export async function listKeys(listing: Listing, readable: Span[], signal: AbortSignal): Promise<KeyPage> {
  const keys: Bytes[] = [];
  let from = listing.from;
  let examined = 0;
  do {
    const size = examined === 0 ? listing.size + 1 : scanPageKeys;
    const page = await childrenOf(listing.prefix, '', readable, from, size, null, signal);
    for (const { key } of page.entries.filter((entry) => listing.matches(entry.key))) {
      if (keys.length === listing.size) {
        return { keys, next: key, examined };
      }
      keys.push(key);
    }
    examined += page.entries.length;
    listing.onProgress?.(examined);
    from = page.next;
  } while (from !== null && examined < maxExamined);
  return { keys, next: from, examined };
}

/** Leaves out the keys that have been deleted since they were listed. */
export async function valuesOf(keys: Bytes[], signal: AbortSignal): Promise<KeyValue[]> {
  const found = await Promise.all(keys.map((key) => get(key, null, signal)));
  return found.flatMap(({ pair }) => pair ?? []);
}

/** Returns no members for a value that is not a JSON object. Any client can write below the prefix. */
export function membersOf(value: Bytes): Record<string, unknown> {
  try {
    return { ...(JSON.parse(toText(value) ?? '') as object) };
  } catch {
    return {};
  }
}

/** The milliseconds since 1970 of a DateTime in JSON, or NaN. Orleans means UTC where it names no zone. */
export const timeOf = (json: unknown): number =>
  typeof json === 'string' ? Date.parse(/(Z|[+-]\d\d:\d\d)$/.test(json) ? json : `${json}Z`) : NaN;
