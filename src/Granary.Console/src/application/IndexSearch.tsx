import type { Bytes } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { useSearch } from '../ui/search';
import { Figures } from '../usage/Figures';
import { definitionsIn, parentOf } from './definitions';
import { GrainLink } from './GrainLink';
import { IndexStatus } from './Indexes';
import { decode, encode, hintOf, kindsOf, terminator, type Encoding } from './indexValues';
import { nameOf } from './names';
import { NoRows } from './NoRows';
import { Pages } from './Pages';
import { listKeys, type Source } from './reading';
import { Search } from './Search';

const pageSize = 15;

/** Finds grains by the entries of one definition of an index, in the order of their values. */
export function IndexSearch({ source, folder }: { source: Source; folder: Bytes }) {
  // A field has no line break, so that separates the parts.
  const { typed, onInput } = useSearch('index');
  const entries = `${folder}entries/`;
  const load = async (signal: AbortSignal) => {
    const definition = (await definitionsIn(parentOf(folder), source, signal)).find((one) => one.folder === folder);
    return { definition, kinds: definition?.kinds || (await kindsOfFirst(entries, source, signal)) };
  };
  const { value, error } = useLoad(load, [], { again: source.refreshes });
  const kinds = value?.kinds ?? '';
  const encoding = { ignoresCase: false, enums: [], ...value?.definition, kinds };
  const parts = kinds.split('').map((_, index) => typed.split('\n')[index] ?? '');
  const wanted = parts.map((part) => part.trimEnd());
  const start = encode(encoding, wanted.includes('') ? wanted.slice(0, wanted.indexOf('')) : wanted);
  return (
    <section aria-labelledby="index">
      <div class="bar">
        <h3 id="index">
          Index <bdi>{nameOf(parentOf(folder))}</bdi>
        </h3>
        <span class="spread" />
        {parts.map((part, index) => (
          <Search
            key={index}
            label={parts.length === 1 ? 'Find by value' : `Find by part ${index + 1} of the value`}
            placeholder={hintOf(encoding, index)}
            value={part}
            onInput={(text) => onInput(parts.with(index, text).join('\n'))}
          />
        ))}
      </div>
      <Failure error={error} />
      {value && !value.definition && <NoRows source={source} prefix={parentOf(folder)} text="This definition does not exist." />}
      {kinds.includes('d') && <p class="quiet">Times without a zone are in UTC.</p>}
      {value?.definition && (
        <p>
          <IndexStatus definition={value.definition} model={source.model} />
        </p>
      )}
      {start === null ? (
        <p class="notice">The index has no such values. Enter: {parts.map((_, index) => hintOf(encoding, index)).join('; ')}.</p>
      ) : (
        <Matches key={start} source={source} entries={entries} start={start} encoding={encoding} />
      )}
    </section>
  );
}

// An entry's key ends with VALUE!PROVIDER/NAME/TYPE/KEY/state.
function Matches({ source, entries, start, encoding }: { source: Source; entries: Bytes; start: Bytes; encoding: Encoding }) {
  return (
    <Pages source={source} prefix={entries + start} size={pageSize} load={(keys) => Promise.resolve(keys)} empty="No entry matches.">
      {(keys) => (
        <Figures label="Index entries" texts={['Grain', 'Value']} figures={[]}>
          {keys.map((key) => {
            const end = key.indexOf(terminator, entries.length);
            return (
              <tr key={key}>
                <th scope="row">
                  <GrainLink state={`${source.service}storage/${key.slice(end + 1)}`} model={source.model} />
                </th>
                <td class="wrapping">
                  <bdi>{decode(encoding, key.slice(entries.length, end))}</bdi>
                </td>
              </tr>
            );
          })}
        </Figures>
      )}
    </Pages>
  );
}

// The record has the kinds only after a silo has saved it again.
async function kindsOfFirst(entries: Bytes, { readable }: Source, signal: AbortSignal): Promise<string> {
  const { keys } = await listKeys({ prefix: entries, from: null, size: 1, matches: () => true }, readable, signal);
  return kindsOf(keys[0]?.slice(entries.length).split(terminator)[0] ?? '');
}
