import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { NoRows } from './NoRows';
import { listKeys, type Listing, type Source } from './reading';

interface PagesProps<T> extends Pick<Listing, 'prefix' | 'size' | 'matchesValue'> {
  source: Source;
  matches?: Listing['matches'];
  load: (keys: Bytes[], signal: AbortSignal) => Promise<T[]>;
  /** The sentence for a list without rows. */
  empty: string;
  children: (rows: T[]) => ComponentChildren;
}

/** The keys with a prefix, one page at a time. Give it a new key when its prefix or its filter changes. */
export function Pages<T>({ source, prefix, size, matches = () => true, matchesValue, load, empty, children }: PagesProps<T>) {
  const [starts, setStarts] = useState<Bytes[]>([]);
  const [hasTurned, setTurned] = useState(false);
  const [examined, setExamined] = useState(0);
  const from = starts.at(-1) ?? null;
  const loadPage = async (signal: AbortSignal) => {
    const page = await listKeys({ prefix, from, size, matches, matchesValue, onProgress: setExamined }, source.readable, signal);
    return { ...page, rows: await load(page.keys, signal) };
  };
  const { value, error } = useLoad(loadPage, [from], { again: source.refreshes });

  // The keys of the last page can disappear while earlier pages still have some.
  useEffect(() => {
    if (from !== null && value?.examined === 0 && value.next === null) {
      setStarts(starts.slice(0, -1));
    }
  }, [value]);

  const next = value?.next ?? null;
  const turn = (to: Bytes[]): void => {
    setTurned(true);
    setStarts(to);
  };
  const end = from === null ? empty : 'There is nothing after the previous page.';
  const progress = examined > size + 1 ? `Searching: ${plural(examined, 'key')} read…` : 'Loading…';
  return (
    <>
      <Failure error={error} />
      {!value && !error && <output class="quiet">{progress}</output>}
      {value && value.rows.length > 0 && children(value.rows)}
      {value?.rows.length === 0 && next === null && <NoRows source={source} prefix={prefix} text={end} />}
      {value?.rows.length === 0 && next !== null && <p class="quiet">No match in these {plural(value.examined, 'key')}.</p>}
      {(hasTurned || next !== null) && (
        <div class="bar">
          <Turn label="Previous page" onTurn={from === null ? null : () => turn(starts.slice(0, -1))} />
          <Turn label="Next page" onTurn={next === null ? null : () => turn([...starts, next])} />
        </div>
      )}
    </>
  );
}

// A button that is disabled, or removed, loses the keyboard's focus.
const Turn = ({ label, onTurn }: { label: string; onTurn: (() => void) | null }) => (
  <button type="button" class="small" aria-disabled={onTurn === null} onClick={() => onTurn?.()}>
    {label}
  </button>
);
