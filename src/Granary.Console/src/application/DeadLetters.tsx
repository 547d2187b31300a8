import { useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { settings } from '../api/client';
import { deleteIfUnchanged } from '../api/keys';
import { announce } from '../ui/Announcer';
import { Confirm, Failure } from '../ui/Dialog';
import { plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { useSearch } from '../ui/search';
import { useStore } from '../ui/store';
import { Figures } from '../usage/Figures';
import { entriesOf, entryFilter, type Entry } from './entries';
import { EntryCells } from './EntryCells';
import { nameOf } from './names';
import { Pages } from './Pages';
import { countOf, type Source } from './reading';
import { RedeliverDialog } from './RedeliverDialog';
import { Redelivery } from './redelivery';
import { Search } from './Search';
import { Time } from './Time';

const pageSize = 10;
const changedMeanwhile = 'An earlier attempt or another client has redelivered, changed or deleted this letter. Refresh the list.';

type Action = 'Deliver again' | 'Delete';

/** The dead letters of one stream provider, in the order of their publication. */
export function DeadLetters({ source, provider, onChanged }: { source: Source; provider: Bytes; onChanged: () => void }) {
  const [asked, setAsked] = useState<{ action: Action; letter: Entry } | null>(null);
  const [isAskedForAll, setAskedForAll] = useState(false);
  const label = `Dead letters of ${nameOf(provider)}`;
  const { typed, wanted: search, onInput } = useSearch(label);
  const prefix = `${provider}dead/`;
  const { value: total, error } = useLoad((signal) => countOf(prefix, source.readable, signal), [], { again: source.refreshes });
  const empty = search === '' ? 'There are no dead letters.' : 'No dead letter matches.';
  const filter = entryFilter(search, source.model);
  const load = (keys: Bytes[], signal: AbortSignal) => entriesOf(keys, source.model, signal);
  const { readOnly } = useStore(settings);
  const run = async (action: Action, letter: Entry): Promise<void> => {
    await (action === 'Delete' ? remove(letter) : redeliver(source, provider, letter));
    announce(action === 'Delete' ? 'Dead letter deleted' : 'Dead letter returned to its queue');
    onChanged();
  };
  return (
    <section aria-label={label}>
      <div class="bar">
        <h3>
          Dead letters of <bdi>{nameOf(provider)}</bdi>
        </h3>
        {Boolean(total) && <span class="quiet">{plural(total ?? 0, 'letter')} in total</span>}
        <span class="spread" />
        <Search label={`Search ${label}`} placeholder="Stream, content or exception" value={typed} onInput={onInput} />
        {!readOnly && Boolean(total) && (
          <button type="button" class="small" onClick={() => setAskedForAll(true)}>
            {search === '' ? 'Deliver all again' : 'Deliver matches again'}
          </button>
        )}
      </div>
      <Failure error={error} />
      <Pages key={search} source={source} prefix={prefix} size={pageSize} matchesValue={filter} load={load} empty={empty}>
        {(letters) => (
          <Figures label={label} texts={['Stream', 'Items', 'Subscriber', 'Exception']} figures={['Failed']} hasActions={!readOnly}>
            {letters.map((letter) => (
              <Row key={letter.stored.key} letter={letter} onAsk={readOnly ? null : (action) => setAsked({ action, letter })} />
            ))}
          </Figures>
        )}
      </Pages>
      {isAskedForAll && (
        <RedeliverDialog source={source} provider={provider} search={search} onChanged={onChanged} onClose={() => setAskedForAll(false)} />
      )}
      {asked && (
        <Confirm
          title={asked.action === 'Delete' ? 'Delete this dead letter?' : 'Deliver this dead letter again?'}
          action={asked.action}
          onClose={() => setAsked(null)}
          onConfirm={() => run(asked.action, asked.letter)}
        >
          {asked.action === 'Delete' ? 'Its subscriber will never get these items of ' : 'Its subscriber gets it after the other items of '}
          <bdi>{asked.letter.stream?.name ?? 'its stream'}</bdi>.
        </Confirm>
      )}
    </section>
  );
}

const Row = ({ letter, onAsk }: { letter: Entry; onAsk: ((action: Action) => void) | null }) => (
  <tr>
    <EntryCells entry={letter} />
    <td class="wrapping">
      <bdi>{letter.subscriber}</bdi>
    </td>
    <td class="wrapping">
      {letter.error === null ? (
        <span class="quiet">Not recorded</span>
      ) : (
        <details class="exception">
          <summary>
            <bdi>{letter.error.split('\n')[0]}</bdi>
          </summary>
          <pre class="value" dir="ltr">
            {letter.error}
          </pre>
        </details>
      )}
    </td>
    <td class="figure">
      <Time at={letter.failedAt} />
    </td>
    {onAsk && (
      <td class="figure">
        <button type="button" class="small" onClick={() => onAsk('Deliver again')}>
          Deliver again
        </button>{' '}
        <button type="button" class="small danger" onClick={() => onAsk('Delete')}>
          Delete
        </button>
      </td>
    )}
  </tr>
);

async function redeliver(source: Source, provider: Bytes, letter: Entry): Promise<void> {
  const redelivery = await Redelivery.start(source, provider, new AbortController().signal);
  const outcome = await redelivery.move(letter);
  if (outcome !== 'moved') {
    const reasons = {
      full: `The letter's queue is full. ${redelivery.remedy}`,
      changed: changedMeanwhile,
      invalid: 'The value is not a dead letter, so it can only be deleted.',
    };
    throw new Error(reasons[outcome]);
  }
}

async function remove({ stored }: Entry): Promise<void> {
  const outcome = await deleteIfUnchanged(stored.key, stored.modRevision);
  if (!outcome.isDone) {
    throw new Error(changedMeanwhile);
  }
}
