import type { Bytes } from '../api/bytes';
import { range } from '../api/keys';
import { rangeOf, type Span } from '../api/spans';
import type { Int64 } from '../api/types';

const maxMatches = 200;
const maxKeys = 100_000;
const maxBytes = 32 << 20;
const pageBytes = 1 << 20;
const maxPageKeys = 2000;

// The next values may be far larger than the last ones.
const maxPageValues = 64;

/** The state of a substring search. The server has no such request, so the page reads the keys in order and filters them. */
export interface Search {
  text: Bytes;
  inValues: boolean;
  /** The spans that have not been read yet; empty when the search is complete. */
  rest: Span[];
  /** All pages are read at this revision; null before the first. */
  revision: Int64 | null;
  examined: number;
  matches: Bytes[];
}

// Only ASCII, because the other characters of a Bytes are parts of UTF-8 sequences.
const folded = (bytes: Bytes): Bytes => bytes.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** Continues a search up to its end, or by a bounded number of keys, bytes and matches. It reports its state after each page. */
export async function continueSearch(start: Search, onPage: (search: Search) => void, signal: AbortSignal): Promise<void> {
  const wanted = folded(start.text);
  let search = start;
  let limit = 16;
  let bytes = 0;
  while (search.rest.length > 0 && search.matches.length - start.matches.length < maxMatches && search.examined - start.examined < maxKeys && bytes < maxBytes) {
    const [span, ...later] = search.rest;
    const page = await range(rangeOf(span!), { limit, revision: search.revision, keysOnly: !search.inValues, signal });
    const found = page.pairs.filter(({ key, value }) => folded(key).includes(wanted) || folded(value).includes(wanted));
    const size = page.pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 1);
    search = {
      ...search,
      rest: page.more ? [{ ...span!, start: `${page.pairs.at(-1)!.key}\0` }, ...later] : later,
      revision: search.revision ?? page.revision,
      examined: search.examined + page.pairs.length,
      matches: [...search.matches, ...found.map(({ key }) => key)],
    };
    onPage(search);
    bytes += size;

    // Pages grow while they stay small, and while most keys do not match.
    limit = Math.max(1, Math.min(limit * 4, search.inValues ? maxPageValues : maxPageKeys, found.length * 2 > limit ? maxMatches : maxPageKeys, Math.floor((limit * pageBytes) / size)));
  }
}
