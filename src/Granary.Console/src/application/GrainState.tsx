import { useState } from 'preact/hooks';
import { show, type Bytes } from '../api/bytes';
import { settings } from '../api/client';
import { get, type KeyValue } from '../api/keys';
import { DeleteDialog } from '../keys/DeleteDialog';
import { DeletedKey } from '../keys/DeletedKey';
import { EditDialog } from '../keys/EditDialog';
import { HistoryPane } from '../keys/HistoryPane';
import { Superseded } from '../keys/Superseded';
import { ValueView } from '../keys/ValueView';
import { Failure } from '../ui/Dialog';
import { bytes } from '../ui/format';
import { useLoad } from '../ui/load';
import { go, link } from '../ui/route';
import { useStore } from '../ui/store';
import type { Source } from './reading';
import { GrainReminders } from './Reminders';
import { addressOf, withValue } from './states';

/** A grain's state with its history, and its reminders. */
export function GrainState({ name, title, source }: { name: Bytes; title: string; source: Source }) {
  // A dialog keeps the version with which it was opened, so that it cannot overwrite one that the user has not seen.
  const [dialog, setDialog] = useState<{ kind: 'correct' | 'clear'; pair: KeyValue } | null>(null);
  const { readOnly } = useStore(settings);
  const grain = addressOf(name)?.grain;
  const load = async (signal: AbortSignal) => {
    const { pair, revision } = await get(name, null, signal);
    return { revision, pair, state: pair && (await withValue(pair, revision, signal)) };
  };
  const { value, error, reload } = useLoad(load, [name], { again: source.refreshes, interval: null });
  const state = value?.state;
  const pair = value?.pair;
  const close = (): void => setDialog(null);
  const showInTree = (revision: string): void => go('keys', { key: show(name), rev: revision });
  return (
    <section class="one-key" aria-label="Grain state">
      <div class="bar">
        <h3>
          <bdi>{title}</bdi>
        </h3>
        <span class="spread" />
        {pair && !readOnly && (
          <>
            <button type="button" class="small" onClick={() => setDialog({ kind: 'correct', pair })}>
              Correct
            </button>
            <button type="button" class="small danger" onClick={() => setDialog({ kind: 'clear', pair })}>
              Clear
            </button>
          </>
        )}
      </div>
      <p class="quiet">
        Stored at{' '}
        <a href={link('keys', { key: show(name) })}>
          <bdi>{show(name)}</bdi>
        </a>
        {state && `, ${bytes(state.size)}, since revision ${state.modRevision}`}
      </p>
      <Failure error={error} />
      {value && <Superseded name={name} shown={value.state} readAt={value.revision} onReload={reload} />}
      {value && !state && <p>The grain has no state.</p>}
      {value && !state && <DeletedKey name={name} revision={value.revision} onRevision={showInTree} />}
      {state && (
        <>
          {state.size > state.value.length && <p class="notice">Showing the first chunk, with {bytes(state.value.length)}.</p>}
          <ValueView key={`value ${state.modRevision}`} value={state.value} />
          <h4>History</h4>
          <HistoryPane key={state.modRevision} newest={state} resolve={withValue} onRevision={showInTree} />
        </>
      )}
      <h4>Reminders</h4>
      {grain !== undefined && <GrainReminders source={source} grain={grain} />}
      {dialog?.kind === 'correct' && <EditDialog pair={dialog.pair} onClose={close} onWritten={reload} />}
      {dialog?.kind === 'clear' && <DeleteDialog pair={dialog.pair} onClose={close} onWritten={reload} />}
    </section>
  );
}
