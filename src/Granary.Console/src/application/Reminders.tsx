import { useState } from 'preact/hooks';
import { parse, show, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { useSeconds } from '../ui/load';
import { Figure, Figures } from '../usage/Figures';
import { unescaped } from './names';
import { Pages } from './Pages';
import { membersOf, timeOf, valuesOf, type Source } from './reading';
import { longDuration, Time } from './Time';

const pageSize = 10;

/** The reminders, in the order of their grains' hashes. A key ends with HASH/GRAIN/NAME. */
export function Reminders({ source }: { source: Source }) {
  const [search, setSearch] = useState('');
  const prefix = `${source.service}reminders/`;
  const wanted = parse(search);
  const namesIn = (key: Bytes): Bytes[] => key.slice(prefix.length).split('/').slice(1).map(unescaped);
  const matches = (key: Bytes): boolean => namesIn(key).length === 2 && namesIn(key).some((name) => name.includes(wanted));
  const empty = search === '' ? 'There are no reminders.' : 'No reminder matches.';
  return (
    <section aria-labelledby="reminders">
      <div class="bar">
        <h3 id="reminders">Reminders</h3>
        <span class="spread" />
        <input
          type="search"
          class="filter"
          dir="auto"
          aria-label="Find reminders by grain or name"
          placeholder="Grain or name"
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
      </div>
      <Pages key={search} source={source} prefix={prefix} size={pageSize} matches={matches} load={valuesOf} empty={empty}>
        {(reminders) => (
          <Figures label="Reminders" texts={['Grain', 'Name']} figures={['Period', 'Next tick']}>
            {reminders.map((reminder) => (
              <Row key={reminder.key} names={namesIn(reminder.key)} reminder={reminder} />
            ))}
          </Figures>
        )}
      </Pages>
    </section>
  );
}

function Row({ names: [grain = '', name = ''], reminder }: { names: Bytes[]; reminder: KeyValue }) {
  useSeconds();
  const row = membersOf(reminder.value);
  const start = timeOf(row['StartAt']);
  const period = millisecondsOf(row['Period']);
  const now = Date.now();
  const next = start >= now ? start : start + Math.ceil((now - start) / period) * period;
  return (
    <tr>
      <th scope="row">
        <bdi>{show(grain)}</bdi>
      </th>
      <td>
        <bdi>{show(name)}</bdi>
      </td>
      <Figure text={period > 0 ? longDuration(period / 1000) : '–'} />
      <td class="figure">
        <Time at={next} />
      </td>
    </tr>
  );
}

// A TimeSpan in JSON, such as 1.02:03:04.5.
function millisecondsOf(json: unknown): number {
  const parts = typeof json === 'string' ? /^(?:(\d+)\.)?(\d+):(\d+):([\d.]+)$/.exec(json) : null;
  if (!parts) {
    return NaN;
  }
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = parts.slice(1).map((part) => Number(part ?? 0));
  return (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000;
}
