import { show, type Bytes } from '../api/bytes';
import { get } from '../api/keys';
import { DeletedKey } from '../keys/DeletedKey';
import { HistoryPane } from '../keys/HistoryPane';
import { Superseded } from '../keys/Superseded';
import { ValueView } from '../keys/ValueView';
import { Failure } from '../ui/Dialog';
import { bytes } from '../ui/format';
import { useLoad } from '../ui/load';
import { go, link } from '../ui/route';
import { withValue } from './states';

/** A grain's state and its history. It offers no editing, because the grain's activation would keep serving its own copy. */
export function GrainState({ name, title, refreshes }: { name: Bytes; title: string; refreshes: number }) {
  const load = async (signal: AbortSignal) => {
    const { pair, revision } = await get(name, null, signal);
    return { revision, state: pair && (await withValue(pair, revision, signal)) };
  };
  const { value, error, reload } = useLoad(load, [name], { again: refreshes, interval: null });
  const state = value?.state;
  const showInTree = (revision: string): void => go('keys', { key: show(name), rev: revision });
  return (
    <section class="one-key" aria-label="Grain state">
      <h3>
        <bdi>{title}</bdi>
      </h3>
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
    </section>
  );
}
