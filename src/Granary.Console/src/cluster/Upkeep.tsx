import { useState } from 'preact/hooks';
import { settings } from '../api/client';
import { announce } from '../ui/Announcer';
import { Confirm, Failure, useAction } from '../ui/Dialog';
import { bytes } from '../ui/format';
import { perform } from '../ui/perform';
import { useStore } from '../ui/store';
import { StoreProgress } from './StoreProgress';
import { saveSnapshot } from './snapshot';

/** What an operator does now and then: compact, defragment, take a snapshot. */
export function Upkeep({ revision, onDone }: { revision: string; onDone: () => void }) {
  const { readOnly } = useStore(settings);
  return (
    <section aria-labelledby="upkeep">
      <h3 id="upkeep">Maintenance</h3>
      <div class="cards">
        <SnapshotCard revision={revision} />
        {!readOnly && <CompactionCard revision={revision} onDone={onDone} />}
        {!readOnly && <DefragmentCard onDone={onDone} />}
      </div>
    </section>
  );
}

function SnapshotCard({ revision }: { revision: string }) {
  const [saved, setSaved] = useState<number | null>(null);
  const { run, isBusy, error } = useAction(async () => {
    setSaved(0);
    await saveSnapshot(`granary-${revision}.db`, setSaved);
    announce('Snapshot saved');
  });
  return (
    <div class="card">
      <h4>Snapshot</h4>
      <p>Saves all keys and their history to a file that Granary and etcd can restore.</p>
      <button type="button" disabled={isBusy} onClick={run}>
        {isBusy ? 'Saving…' : 'Download'}
      </button>
      {saved !== null && (
        <p class="quiet" role="status">
          {bytes(saved)} {isBusy ? 'so far' : error ? 'received' : 'saved'}
        </p>
      )}
      {isBusy && <progress aria-label="Snapshot" />}
      <Failure error={error} />
    </div>
  );
}

function CompactionCard({ revision, onDone }: { revision: string; onDone: () => void }) {
  const [written, setWritten] = useState('');
  const [isPhysical, setPhysical] = useState(true);
  const [isAsking, setAsking] = useState(false);
  return (
    <div class="card">
      <h4>Compaction</h4>
      <p>Permanently discards the history before a revision. The latest revision is {revision}.</p>
      <label class="pair">
        <span>Revision</span>
        <input class="revision" inputMode="numeric" value={written} onInput={(event) => setWritten(event.currentTarget.value)} />
      </label>
      <label class="check">
        <input type="checkbox" checked={isPhysical} onChange={(event) => setPhysical(event.currentTarget.checked)} /> Wait until the compacted data is removed
      </label>
      <button type="button" disabled={!/^[1-9][0-9]*$/.test(written)} onClick={() => setAsking(true)}>
        Compact
      </button>
      {isAsking && (
        <Confirm
          title={`Compact to revision ${written}?`}
          action="Compact"
          progress={<StoreProgress />}
          onClose={() => setAsking(false)}
          onConfirm={() => perform('/v3/kv/compaction', { revision: written, physical: isPhysical }, 'Compacted', onDone)}
        >
          Revisions before {written} will no longer be available to reads and watches.{' '}
          {isPhysical ? 'The operation continues if you close this dialog.' : 'Space is reclaimed in the background; see the Charts view.'}
        </Confirm>
      )}
    </div>
  );
}

function DefragmentCard({ onDone }: { onDone: () => void }) {
  const [isAsking, setAsking] = useState(false);
  return (
    <div class="card">
      <h4>Defragmentation</h4>
      <p>Releases the disk space of deleted data, without blocking reads and writes.</p>
      <button type="button" onClick={() => setAsking(true)}>
        Defragment
      </button>
      {isAsking && (
        <Confirm
          title="Defragment this server?"
          action="Defragment"
          progress={<StoreProgress />}
          onClose={() => setAsking(false)}
          onConfirm={() => perform('/v3/maintenance/defragment', {}, 'Defragmented', onDone)}
        >
          All data on this server is rewritten, which takes time and needs temporary disk space. The operation continues if you close this dialog.
        </Confirm>
      )}
    </div>
  );
}
