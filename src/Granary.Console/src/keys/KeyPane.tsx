import { useState } from 'preact/hooks';
import { show, type Bytes } from '../api/bytes';
import { ApiError, session, settings } from '../api/client';
import { get, lease, leaseName, type KeyValue } from '../api/keys';
import { leaseInterval, TimeLeft } from '../leases/TimeLeft';
import { Dialog, Failure } from '../ui/Dialog';
import { copy } from '../ui/copy';
import { bytes, duration } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { useStore } from '../ui/store';
import { commandsOf } from './commands';
import { DeleteDialog } from './DeleteDialog';
import { DeletedKey } from './DeletedKey';
import { EditDialog } from './EditDialog';
import { HistoryPane } from './HistoryPane';
import { Superseded } from './Superseded';
import { ValueView } from './ValueView';

interface KeyPaneProps {
  name: Bytes;
  revision: string | null;
  onRevision: (revision: string | null) => void;
  onClose: () => void;
  onWritten: () => void;
}

/** One key: its value, what is known of it, its history, and what can be done with it. */
export function KeyPane({ name, revision, onRevision, onClose, onWritten }: KeyPaneProps) {
  const { value, error, reload } = useLoad((signal) => get(name, revision, signal), [name, revision], { interval: null });
  const [tab, setTab] = useState<'value' | 'history'>('value');
  // With the pair as it was then: what is loaded meanwhile must not come to be what is written over, or deleted.
  const [dialog, setDialog] = useState<{ kind: 'edit' | 'delete' | 'copy'; pair: KeyValue } | null>(null);
  const { readOnly } = useStore(settings);
  const pair = value?.pair ?? null;
  const close = (): void => setDialog(null);
  const written = (): void => {
    reload();
    onWritten();
  };
  return (
    <article class="one-key">
      <header class="bar">
        <h2>
          <bdi>{show(name)}</bdi>
        </h2>
        <span class="spread" />
        <button type="button" class="plain" aria-label="Close the key" onClick={onClose}>
          ✕
        </button>
      </header>
      {revision !== null && (
        <p class="notice">
          Showing the key at revision {revision}.{' '}
          <button type="button" class="small" onClick={() => onRevision(null)}>
            Show latest
          </button>
        </p>
      )}
      {error && <Failure error={error instanceof ApiError && error.isCompacted ? new Error(`Revision ${revision} has been compacted and is no longer available.`) : error} />}
      {value && revision === null && <Superseded name={name} shown={pair} readAt={value.revision} onReload={written} />}
      {value && !pair && <p>The key does not exist {revision === null ? 'at the latest revision' : 'at this revision'}.</p>}
      {value && !pair && <DeletedKey name={name} revision={revision ?? value.revision} onRevision={onRevision} />}
      {pair && (
        <>
          <Facts pair={pair} onRevision={onRevision} />
          <div class="bar">
            <div role="tablist" aria-label="Key details" class="tabs">
              {(['value', 'history'] as const).map((one) => (
                <button key={one} type="button" role="tab" id={`tab-${one}`} aria-selected={tab === one} aria-controls="key-panel" onClick={() => setTab(one)}>
                  {one === 'value' ? 'Value' : 'History'}
                </button>
              ))}
            </div>
            <span class="spread" />
            <button type="button" class="small" onClick={reload}>
              Reload
            </button>
            <button type="button" class="small" onClick={() => setDialog({ kind: 'copy', pair })}>
              Copy as…
            </button>
            {!readOnly && revision === null && (
              <>
                <button type="button" class="small" onClick={() => setDialog({ kind: 'edit', pair })}>
                  Edit
                </button>
                <button type="button" class="small danger" onClick={() => setDialog({ kind: 'delete', pair })}>
                  Delete
                </button>
              </>
            )}
          </div>
          <div role="tabpanel" id="key-panel" aria-labelledby={`tab-${tab}`} class="panel">
            {tab === 'value' ? <ValueView key={pair.modRevision} value={pair.value} /> : <HistoryPane key={pair.modRevision} newest={pair} onRevision={onRevision} />}
          </div>
        </>
      )}
      {dialog?.kind === 'edit' && <EditDialog pair={dialog.pair} onClose={close} onWritten={written} />}
      {dialog?.kind === 'copy' && <CopyDialog pair={dialog.pair} onClose={close} />}
      {dialog?.kind === 'delete' && <DeleteDialog pair={dialog.pair} onClose={close} onWritten={written} />}
    </article>
  );
}

function Facts({ pair, onRevision }: { pair: KeyValue; onRevision: (revision: string) => void }) {
  return (
    <dl class="facts">
      <div>
        <dt>Modified at revision</dt>
        <dd>
          <button type="button" class="linklike" title="View the tree at this revision" onClick={() => onRevision(pair.modRevision)}>
            {pair.modRevision}
          </button>
        </dd>
      </div>
      <div>
        <dt>Created at revision</dt>
        <dd>
          <button type="button" class="linklike" title="View the tree at this revision" onClick={() => onRevision(pair.createRevision)}>
            {pair.createRevision}
          </button>
        </dd>
      </div>
      <div>
        <dt>Version</dt>
        <dd>{pair.version}</dd>
      </div>
      <div>
        <dt>Size</dt>
        <dd>{bytes(pair.value.length)}</dd>
      </div>
      <div>
        <dt>Lease</dt>
        <dd>{pair.lease === '0' ? 'none' : <LeaseFact id={pair.lease} />}</dd>
      </div>
    </dl>
  );
}

function LeaseFact({ id }: { id: string }) {
  const { value } = useLoad((signal) => lease(id, false, signal), [id], { interval: leaseInterval });
  return (
    <>
      <a href={link('leases', { id: leaseName(id) })}>{leaseName(id)}</a>
      {value && <>, <TimeLeft lease={value} /></>}
      {value && value.remaining >= 0 && ` of ${duration(value.granted)} left`}
    </>
  );
}

function CopyDialog({ pair, onClose }: { pair: KeyValue; onClose: () => void }) {
  const isSignedIn = session.value.user !== null;
  return (
    <Dialog title="Copy as a command" onClose={onClose} isWide>
      {isSignedIn && <p>The commands do not include the token of this session. Supply your own credentials.</p>}
      <ul class="commands">
        {commandsOf(pair.key, pair.value, isSignedIn).map(({ name, line }) => (
          <li key={name}>
            <strong>{name}</strong>
            {line === null ? (
              <span class="quiet">The key contains a NUL byte, which a command-line argument cannot contain.</span>
            ) : (
              <>
                <code dir="ltr">{line.length > 2000 ? `${line.slice(0, 2000)}…` : line}</code>
                <button type="button" class="small" onClick={() => void copy(line)}>
                  Copy
                </button>
              </>
            )}
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
