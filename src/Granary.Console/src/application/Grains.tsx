import { useState } from 'preact/hooks';
import { parse, show, type Bytes } from '../api/bytes';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { GrainState } from './GrainState';
import { spellingsOf } from './names';
import { Pages } from './Pages';
import { mayRead, valuesOf, type Source } from './reading';
import { stateSuffix } from './states';

const pageSize = 15;

/** The grains of one type that have a state, beside the state of the selected one. */
export function Grains({ source, folder, selected }: { source: Source; folder: Bytes; selected: Bytes | null }) {
  const [search, setSearch] = useState('');
  const type = show(folder.split('/').at(-2) ?? '');
  const grainKeyOf = (key: Bytes): string => show(key.slice(folder.length, -stateSuffix.length));
  const item = (key: Bytes) => (
    <li key={key}>
      <a href={link('application', { states: show(folder), key: show(key) })} aria-current={key === selected ? 'true' : undefined}>
        <bdi>{grainKeyOf(key) || '(empty key)'}</bdi>
      </a>
    </li>
  );
  const { value: respelled } = useLoad((signal) => otherSpellings(source, folder, parse(search), signal), [search]);
  return (
    <div class="grains">
      <section aria-labelledby="grains">
        <h3 id="grains">
          Grains of <bdi>{type}</bdi>
        </h3>
        <label class="pair">
          <span>Key starts with</span>
          <input dir="auto" spellcheck={false} value={search} onInput={(event) => setSearch(event.currentTarget.value)} />
        </label>
        {respelled && respelled.length > 0 && (
          <>
            <p class="quiet">As an integer or a GUID, Orleans writes this key as:</p>
            <ul class="list">{respelled.map(item)}</ul>
          </>
        )}
        <Pages
          key={search}
          source={source}
          prefix={folder + parse(search)}
          size={pageSize}
          matches={(key) => key.endsWith(stateSuffix)}
          load={(keys) => Promise.resolve(keys)}
          empty="No grain with a state has a key that starts with this."
        >
          {(keys) => (
            <ul class="list" aria-label="Grain keys">
              {keys.map(item)}
            </ul>
          )}
        </Pages>
      </section>
      {selected === null ? (
        <p class="empty">Select a grain to see its state.</p>
      ) : (
        <GrainState key={selected} name={selected} title={`${type}/${grainKeyOf(selected)}`} source={source} />
      )}
    </div>
  );
}

async function otherSpellings({ readable }: Source, folder: Bytes, search: Bytes, signal: AbortSignal): Promise<Bytes[]> {
  const keys = spellingsOf(search)
    .filter((spelling) => spelling !== search)
    .map((spelling) => folder + spelling + stateSuffix)
    .filter((key) => mayRead(readable, key));
  return (await valuesOf(keys, signal)).map(({ key }) => key);
}
