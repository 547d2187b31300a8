import type { Bytes } from '../api/bytes';
import type { Int64 } from '../api/types';
import { Watch, type Change } from '../api/watch';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { HistoryPane } from './HistoryPane';

const progressInterval = 200;

interface Search {
  deletion: Change | null;
  compacted: Int64 | null;
}

/** The last deletion of a key that does not exist at a revision, and its versions before that. */
export function DeletedKey({ name, revision, onRevision }: { name: Bytes; revision: Int64; onRevision: (revision: string) => void }) {
  const { value, error } = useLoad((signal) => findDeletion(name, BigInt(revision), signal), [name, revision], { interval: null });
  if (!value) {
    return error ? <Failure error={error} /> : <p class="quiet">Searching its history…</p>;
  }
  const { deletion, compacted } = value;
  if (!deletion) {
    return <p class="quiet">It has no earlier versions{compacted && ` since the compaction at revision ${compacted}`}.</p>;
  }
  return (
    <>
      <p class="notice">
        It was deleted at revision {deletion.revision}.{!deletion.before && ' Its versions have been compacted.'}
      </p>
      {deletion.before && <HistoryPane key={deletion.revision} newest={deletion.before} onRevision={onRevision} />}
    </>
  );
}

// A range request does not return deletions, so this replays them with a watch.
function findDeletion(key: Bytes, upTo: bigint, signal: AbortSignal): Promise<Search> {
  return new Promise((resolve, reject) => {
    const search: Search = { deletion: null, compacted: null };
    const watch = new Watch(
      { start: key, end: '' },
      '1',
      {
        onChanges: (changes) => {
          search.deletion = changes.filter((change) => BigInt(change.revision) <= upTo).at(-1) ?? search.deletion;
        },
        onFollowing: () => watch.requestProgress(),
        onCompacted: (revision) => {
          search.compacted = revision;
        },
        onProgress: (revision) => {
          if (BigInt(revision) >= upTo) {
            stop();
            resolve(search);
          }
        },
        onError: (error) => {
          stop();
          reject(error);
        },
      },
      ['NOPUT'],
    );
    const timer = setInterval(() => watch.requestProgress(), progressInterval);
    signal.addEventListener('abort', stop);

    function stop(): void {
      clearInterval(timer);
      watch.close();
    }
  });
}
