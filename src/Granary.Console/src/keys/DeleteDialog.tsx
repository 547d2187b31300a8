import { show } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { addressOf } from '../application/states';
import { announce } from '../ui/Announcer';
import { Confirm } from '../ui/Dialog';
import { remove } from './writing';

/** Deletes a key, or clears a grain's state, if it is still the version that the user has seen. */
export function DeleteDialog({ pair, onClose, onWritten }: { pair: KeyValue; onClose: () => void; onWritten: () => void }) {
  const isState = addressOf(pair.key) !== null;
  const run = async (): Promise<void> => {
    const outcome = await remove(pair.key, pair.modRevision);
    onWritten();
    if (!outcome.isDone && outcome.theirs) {
      throw new Error(
        `Conflict: another client changed the key at revision ${outcome.theirs.modRevision}. Nothing was deleted. ` +
          'Close this dialog to review the new value.',
      );
    }
    announce(isState ? 'State cleared' : 'Key deleted');
  };
  const title = isState ? 'Clear this state?' : 'Delete this key?';
  return (
    <Confirm title={title} action={isState ? 'Clear' : 'Delete'} onClose={onClose} onConfirm={run}>
      <bdi>{show(pair.key)}</bdi> will be deleted unless it has changed since revision {pair.modRevision}.
      {isState && ' Its grain is deactivated, and starts again with a new state.'}
    </Confirm>
  );
}
