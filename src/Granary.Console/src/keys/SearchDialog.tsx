import { useEffect, useState } from 'preact/hooks';
import { readableSpans } from '../access/permissions';
import { parse, show, type Bytes } from '../api/bytes';
import { session } from '../api/client';
import { common, isEmpty, prefixSpan } from '../api/spans';
import { Dialog, Failure } from '../ui/Dialog';
import { plural } from '../ui/format';
import { continueSearch, type Search } from './search';

interface SearchDialogProps {
  prefix: Bytes;
  revision: string | null;
  onSelect: (key: Bytes) => void;
  onClose: () => void;
}

/** Finds the keys below a prefix whose name, or value, contains a text. */
export function SearchDialog({ prefix, revision, onSelect, onClose }: SearchDialogProps) {
  const [text, setText] = useState('');
  const [inValues, setInValues] = useState(false);
  const [search, setSearch] = useState<Search | null>(null);
  const [running, setRunning] = useState<AbortController | null>(null);
  const [error, setError] = useState<Error | null>(null);
  useEffect(() => () => running?.abort(), [running]);

  const run = async (from: Search | null): Promise<void> => {
    const controller = new AbortController();
    setRunning(controller);
    setError(null);
    try {
      const rest = from?.rest ?? (await readableSpans(session.value.user)).map((span) => common(span, prefixSpan(prefix))).filter((span) => !isEmpty(span));
      const start = from ?? { text: parse(text.trimEnd() || text), inValues, rest, revision, examined: 0, matches: [] };
      setSearch(start);
      await continueSearch(start, setSearch, controller.signal);
    } catch (failure) {
      setError(controller.signal.aborted ? null : (failure as Error));
    }
    setRunning((current) => (current === controller ? null : current));
  };

  return (
    <Dialog title={prefix === '' ? 'Find text in all keys' : <>Find text below <bdi>{show(prefix)}</bdi></>} onClose={onClose} isWide>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void run(null);
        }}
      >
        <label class="field">
          <span>Text (A to Z match in either case; use \xNN for arbitrary bytes)</span>
          <input dir="auto" required value={text} spellcheck={false} autocomplete="off" onInput={(event) => setText(event.currentTarget.value)} />
        </label>
        <div class="bar">
          <label class="check">
            <input type="checkbox" checked={inValues} onChange={(event) => setInValues(event.currentTarget.checked)} /> Also in values
          </label>
          <span class="spread" />
          {running && (
            <button type="button" onClick={() => running.abort()}>
              Stop
            </button>
          )}
          {!running && search && search.rest.length > 0 && (
            <button type="button" onClick={() => void run(search)}>
              Continue
            </button>
          )}
          <button type="submit" class="primary" disabled={running !== null}>
            Find
          </button>
        </div>
      </form>
      <Failure error={error} />
      {search && (
        <>
          <p class="quiet" data-testid="searched">
            {plural(search.matches.length, 'match', 'matches')} in {plural(search.examined, 'key')}.{' '}
            {running ? 'Searching…' : search.rest.length > 0 ? 'More keys remain.' : 'The search is complete.'}
          </p>
          <ul class="list">
            {search.matches.map((key) => (
              <li key={key}>
                <button type="button" class="linklike wrapped" onClick={() => onSelect(key)}>
                  <bdi>{show(key)}</bdi>
                </button>
              </li>
            ))}
          </ul>
        </>
      )}
    </Dialog>
  );
}
