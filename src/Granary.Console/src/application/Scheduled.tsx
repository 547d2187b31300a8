import { show, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { useSearch } from '../ui/search';
import { Figures } from '../usage/Figures';
import { entriesOf, entryFilter, type Entry } from './entries';
import { EntryCells } from './EntryCells';
import { nameOf, unescaped } from './names';
import { Pages } from './Pages';
import { foldersOf, mayRead, timeOf, type Source } from './reading';
import { Search } from './Search';
import { Time } from './Time';

const pageSize = 10;

/** The items that are due later, earliest first, for each provider that has any. */
export function Scheduled({ source }: { source: Source }) {
  const load = (signal: AbortSignal) => foldersOf(`${source.service}due/times/`, source.readable, signal);
  const { value, error } = useLoad(load, [], { again: source.refreshes });
  return (
    <>
      <Failure error={error} />
      {value?.map((times) => (
        <OfProvider key={times} source={source} times={times} />
      ))}
    </>
  );
}

function OfProvider({ source, times }: { source: Source; times: Bytes }) {
  const label = `Scheduled items of ${nameOf(times)}`;
  const { typed, wanted, onInput } = useSearch(label);
  const filter = entryFilter(wanted, source.model);

  // A search reads the items themselves, so its matches are not in the order of their times.
  const listing = filter
    ? {
        prefix: folderOfItems(source, times),
        matchesValue: (stored: KeyValue) => idOf(stored).toLowerCase().includes(wanted.toLowerCase()) || filter(stored),
        load: (keys: Bytes[], signal: AbortSignal) => entriesOf(keys, source.model, signal),
        empty: 'No scheduled item matches.',
      }
    : {
        prefix: times,
        load: (keys: Bytes[], signal: AbortSignal) => itemsOf(source, times, keys, signal),
        empty: 'No item that you may read is scheduled.',
      };
  return (
    <section aria-label={label}>
      <div class="bar">
        <h3>
          Scheduled items of <bdi>{nameOf(times)}</bdi>
        </h3>
        <span class="spread" />
        <Search label={`Search ${label}`} placeholder="Stream, content or ID" value={typed} onInput={onInput} />
      </div>
      <Pages key={wanted} source={source} size={pageSize} {...listing}>
        {(items) => (
          <Figures label={label} texts={['Stream', 'Items', 'ID']} figures={['Due']}>
            {items.map((item) => (
              <tr key={item.stored.key}>
                <EntryCells entry={item} />
                <td class="wrapping">
                  <bdi>{idOf(item.stored)}</bdi>
                </td>
                <td class="figure">
                  <Time at={item.dueAt} />
                </td>
              </tr>
            ))}
          </Figures>
        )}
      </Pages>
    </section>
  );
}

// The provider generates an ID that starts with @ if the producer has given none.
const idOf = ({ key }: KeyValue): string => show(unescaped(key.split('/').at(-1)!.replace(/^@.*/, '')));

const folderOfItems = ({ service }: Source, times: Bytes): Bytes => `${service}due/items/${times.split('/').at(-2)}/`;

// A time's key ends with dTIME!STREAM_HASH/ID. It is only a hint, and is out of date unless the item has the same time.
async function itemsOf(source: Source, times: Bytes, keys: Bytes[], signal: AbortSignal): Promise<Entry[]> {
  const items = folderOfItems(source, times);
  const hints = keys
    .map((key) => /^d([^!]*)!(.*)$/s.exec(key.slice(times.length)) ?? [])
    .map(([, time, name = '']) => ({ at: timeOf(time), key: items + name }))
    .filter(({ key }) => mayRead(source.readable, key));
  const entries = await entriesOf(hints.map(({ key }) => key), source.model, signal);
  return hints.flatMap(({ at, key }) => entries.find(({ stored, dueAt }) => stored.key === key && dueAt === at) ?? []);
}
