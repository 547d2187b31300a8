import { parse, show, type Bytes } from '../api/bytes';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { useSearch } from '../ui/search';
import { GrainState } from './GrainState';
import { grainKeyOf, keyKindOf } from './model';
import { spellingsOf } from './names';
import { Pages } from './Pages';
import { mayRead, valuesOf, type Source } from './reading';
import { stateSuffix } from './states';

const pageSize = 15;

/** The grains of one type that have a state, beside the state of the selected one. */
export function Grains({ source, folder, selected }: { source: Source; folder: Bytes; selected: Bytes | null }) {
  const { typed, wanted, onInput } = useSearch('grains');
  const type = folder.split('/').at(-2) ?? '';
  const kind = keyKindOf(source.model, type);
  const keyOf = (key: Bytes): string => grainKeyOf(source.model, type, key.slice(folder.length, -stateSuffix.length));
  const start = folder + startOf(parse(wanted), kind);

  // The digits of an integer are no prefix of its ID.
  const isWhole = kind === 'integer' && /^-?\d+$/.test(wanted);
  const matches = (key: Bytes): boolean => key.endsWith(stateSuffix) && (!isWhole || '/+'.includes(key.charAt(start.length)));
  const item = (key: Bytes) => (
    <li key={key}>
      <a href={link('application', { states: show(folder), key: show(key) })} aria-current={key === selected ? 'true' : undefined}>
        <bdi>{keyOf(key) || '(empty key)'}</bdi>
      </a>
    </li>
  );
  const loadRespelled = async (signal: AbortSignal) => (kind ? [] : otherSpellings(source, folder, parse(wanted), signal));
  const { value: respelled } = useLoad(loadRespelled, [wanted]);
  return (
    <div class="grains">
      <section aria-labelledby="grains">
        <h3 id="grains">
          Grains of <bdi>{show(type)}</bdi>
        </h3>
        <label class="pair">
          <span>{kind === 'integer' ? 'Key' : 'Key starts with'}</span>
          <input dir="auto" spellcheck={false} value={typed} onInput={(event) => onInput(event.currentTarget.value)} />
        </label>
        {respelled && respelled.length > 0 && (
          <>
            <p class="quiet">As an integer or a GUID, Orleans writes this key as:</p>
            <ul class="list">{respelled.map(item)}</ul>
          </>
        )}
        <Pages
          key={wanted}
          source={source}
          prefix={start}
          size={pageSize}
          matches={matches}
          load={(keys) => Promise.resolve(keys)}
          empty="No grain with a state has such a key."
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
        <GrainState key={selected} name={selected} title={`${show(type)}/${keyOf(selected)}`} source={source} />
      )}
    </div>
  );
}

function startOf(search: Bytes, kind: string | undefined): Bytes {
  switch (kind) {
    case 'integer':
      return search.replace(/^-?\d{1,19}(?=\+|$)/, (digits) => spellingsOf(digits).at(-1) ?? digits);
    case 'guid':
      return search.replace(/^[^+]*/, (guid) => guid.replaceAll('-', '').toLowerCase());
    default:
      return search;
  }
}

async function otherSpellings({ readable }: Source, folder: Bytes, search: Bytes, signal: AbortSignal): Promise<Bytes[]> {
  const keys = spellingsOf(search)
    .filter((spelling) => spelling !== search)
    .map((spelling) => folder + spelling + stateSuffix)
    .filter((key) => mayRead(readable, key));
  return (await valuesOf(keys, signal)).map(({ key }) => key);
}
