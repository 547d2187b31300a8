import { toText, type Bytes } from '../api/bytes';
import { counts, get, range, ranges, type KeyValue, type Range } from '../api/keys';
import { common, covers, isEmpty, prefixSpan, rangeOf, spanOf, type Span } from '../api/spans';
import { childrenOf } from '../keys/children';
import type { Model } from './model';

/** The most folders that are listed below one prefix. */
export const maxFolders = 200;

const maxExamined = 50_000;
const scanPageKeys = 1000;

// A search in values reads each page in one txn.
const maxExaminedValues = 5000;
const scanPageValues = 50;

/** What a part of the view reads from. */
export interface Source {
  /** The folder of the ServiceId. */
  service: Bytes;
  /** The folders of all ClusterIds. */
  clusters: Bytes[];
  /** The keys that the user may read. No other key is requested. */
  readable: Span[];
  model: Model;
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
  matchesValue?: ((pair: KeyValue) => boolean) | undefined;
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
  const { matchesValue } = listing;
  do {
    const size = matchesValue ? scanPageValues : examined === 0 ? listing.size + 1 : scanPageKeys;
    const page = await childrenOf(listing.prefix, '', readable, from, size, null, signal);
    const named = page.entries.map(({ key }) => key).filter((key) => listing.matches(key));
    for (const key of matchesValue ? await whoseValues(named, matchesValue, signal) : named) {
      if (keys.length === listing.size) {
        return { keys, next: key, examined };
      }
      keys.push(key);
    }
    examined += page.entries.length;
    listing.onProgress?.(examined);
    from = page.next;
  } while (from !== null && examined < (matchesValue ? maxExaminedValues : maxExamined));
  return { keys, next: from, examined };
}

async function whoseValues(keys: Bytes[], match: (pair: KeyValue) => boolean, signal: AbortSignal): Promise<Bytes[]> {
  const found = await ranges(keys.map((key) => ({ of: { start: key, end: '' }, options: {} })), signal);
  return found.flatMap(({ pairs }) => pairs.filter(match)).map(({ key }) => key);
}

export const mayRead = (readable: Span[], key: Bytes): boolean => readable.some((span) => covers(span, spanOf(key, '')));

export const mayReadAll = (readable: Span[], prefix: Bytes): boolean => readable.some((span) => covers(span, prefixSpan(prefix)));

const readableRanges = (prefix: Bytes, readable: Span[]): Range[] =>
  readable.map((span) => common(span, prefixSpan(prefix))).filter((span) => !isEmpty(span)).map(rangeOf);

/** The first key-values of each readable part of a prefix. */
export async function pairsOf(prefix: Bytes, readable: Span[], limit: number, signal: AbortSignal): Promise<KeyValue[]> {
  const parts = await Promise.all(readableRanges(prefix, readable).map((part) => range(part, { limit, signal })));
  return parts.flatMap(({ pairs }) => pairs);
}

/** The number of readable keys with a prefix. */
export const countOf = async (prefix: Bytes, readable: Span[], signal: AbortSignal): Promise<number> =>
  (await counts(readableRanges(prefix, readable), null, signal)).reduce((sum, count) => sum + count, 0);

/** Leaves out the keys that have been deleted since they were listed. */
export async function valuesOf(keys: Bytes[], signal: AbortSignal): Promise<KeyValue[]> {
  const found = await Promise.all(keys.map((key) => get(key, null, signal)));
  return found.flatMap(({ pair }) => pair ?? []);
}

/** Returns no members for a value that is not a JSON object. Any client can write below the prefix. */
export function membersOf(value: Bytes): Record<string, unknown> {
  try {
    return membersIn(JSON.parse(toText(value) ?? ''));
  } catch {
    return {};
  }
}

export const membersIn = (json: unknown): Record<string, unknown> => (typeof json === 'object' ? { ...json } : {});

/** The milliseconds since 1970 of a DateTime in JSON, or NaN. Orleans means UTC where it names no zone. */
export const timeOf = (json: unknown): number =>
  typeof json === 'string' ? Date.parse(/(Z|[+-]\d\d:\d\d)$/.test(json) ? json : `${json}Z`) : NaN;
