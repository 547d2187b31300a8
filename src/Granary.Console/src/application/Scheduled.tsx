import { show, type Bytes } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { Figures } from '../usage/Figures';
import { entriesOf, type Entry } from './entries';
import { EntryCells } from './EntryCells';
import { nameOf, unescaped } from './names';
import { Pages } from './Pages';
import { foldersOf, mayRead, timeOf, type Source } from './reading';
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
  const load = (keys: Bytes[], signal: AbortSignal) => itemsOf(source, times, keys, signal);
  return (
    <section aria-label={label}>
      <h3>
        Scheduled items of <bdi>{nameOf(times)}</bdi>
      </h3>
      <Pages source={source} prefix={times} size={pageSize} load={load} empty="No item that you may read is scheduled.">
        {(items) => (
          <Figures label={label} texts={['Stream', 'Items', 'ID']} figures={['Due']}>
            {items.map((item) => (
              <tr key={item.stored.key}>
                <EntryCells entry={item} />
                <td class="wrapping">
                  <bdi>{idOf(item)}</bdi>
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
const idOf = ({ stored }: Entry): string => show(unescaped(stored.key.split('/').at(-1)!.replace(/^@.*/, '')));

// A time's key ends with dTIME!STREAM_HASH/ID. It is only a hint, and is out of date unless the item has the same time.
async function itemsOf({ service, readable }: Source, times: Bytes, keys: Bytes[], signal: AbortSignal): Promise<Entry[]> {
  const items = `${service}due/items/${times.split('/').at(-2)}/`;
  const hints = keys
    .map((key) => /^d([^!]*)!(.*)$/s.exec(key.slice(times.length)) ?? [])
    .map(([, time, name = '']) => ({ at: timeOf(time), key: items + name }))
    .filter(({ key }) => mayRead(readable, key));
  const entries = await entriesOf(hints.map(({ key }) => key), signal);
  return hints.flatMap(({ at, key }) => entries.find(({ stored, dueAt }) => stored.key === key && dueAt === at) ?? []);
}
