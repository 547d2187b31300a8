import { show, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { useSeconds } from '../ui/load';
import { useSearch } from '../ui/search';
import { Figure, Figures } from '../usage/Figures';
import { grainHashOf } from './hashes';
import { grainNameOf, type Model } from './model';
import { unescaped } from './names';
import { Pages } from './Pages';
import { membersOf, timeOf, valuesOf, type Source } from './reading';
import { Search } from './Search';
import { longDuration, Time } from './Time';

const pageSize = 10;

/** The reminders, in the order of their grains' hashes. A key ends with HASH/GRAIN/NAME. */
export function Reminders({ source }: { source: Source }) {
  const { typed, wanted: search, onInput } = useSearch('reminders');
  const matches = (key: Bytes): boolean => {
    const [grain = '', name] = namesIn(key);
    return name !== undefined && [grainNameOf(source.model, grain), show(name)].some((text) => text.includes(search));
  };
  const empty = search === '' ? 'There are no reminders.' : 'No reminder matches.';
  return (
    <section aria-labelledby="reminders">
      <div class="bar">
        <h3 id="reminders">Reminders</h3>
        <span class="spread" />
        <Search label="Find reminders by grain or name" placeholder="Grain or name" value={typed} onInput={onInput} />
      </div>
      <List key={search} source={source} prefix={`${source.service}reminders/`} matches={matches} empty={empty} />
    </section>
  );
}

/** The reminders of one grain, which is written as TYPE/KEY. */
export function GrainReminders({ source, grain }: { source: Source; grain: Bytes }) {
  const prefix = `${source.service}reminders/${grainHashOf(grain)}/`;
  return <List source={source} prefix={prefix} matches={(key) => namesIn(key)[0] === grain} empty="The grain has no reminders." />;
}

const namesIn = (key: Bytes): Bytes[] => key.split('/').slice(4).map(unescaped);

const List = ({ source, prefix, matches, empty }: { source: Source; prefix: Bytes; matches: (key: Bytes) => boolean; empty: string }) => (
  <Pages source={source} prefix={prefix} size={pageSize} matches={matches} load={valuesOf} empty={empty}>
    {(reminders) => (
      <Figures label="Reminders" texts={['Grain', 'Name']} figures={['Period', 'Next tick']}>
        {reminders.map((reminder) => (
          <Row key={reminder.key} names={namesIn(reminder.key)} reminder={reminder} model={source.model} />
        ))}
      </Figures>
    )}
  </Pages>
);

function Row({ names: [grain = '', name = ''], reminder, model }: { names: Bytes[]; reminder: KeyValue; model: Model }) {
  useSeconds();
  const row = membersOf(reminder.value);
  const start = timeOf(row['StartAt']);
  const period = millisecondsOf(row['Period']);
  const now = Date.now();
  const next = start >= now ? start : start + Math.ceil((now - start) / period) * period;
  return (
    <tr>
      <th scope="row">
        <bdi>{grainNameOf(model, grain)}</bdi>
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
