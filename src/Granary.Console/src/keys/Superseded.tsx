import type { Bytes } from '../api/bytes';
import { range, type KeyValue } from '../api/keys';
import type { Int64 } from '../api/types';
import { useLoad } from '../ui/load';

interface SupersededProps {
  name: Bytes;
  /** The version on the page, and the store's revision when it was read. */
  shown: KeyValue | null;
  readAt: Int64;
  onReload: () => void;
}

/** Says when a key has changed since it was read. Replacing the value unasked would disturb a user who is reading it or its history. */
export function Superseded({ name, shown, readAt, onReload }: SupersededProps) {
  const { value } = useLoad((signal) => range({ start: name, end: '' }, { keysOnly: true, signal }), [name, readAt]);
  const latest = value?.pairs[0];
  if (!value || latest?.modRevision === shown?.modRevision) {
    return null;
  }
  return (
    <p class="notice" aria-live="polite">
      {latest ? `The key has changed at revision ${latest.modRevision}.` : 'The key has been deleted since it was read.'}{' '}
      <button type="button" class="small" onClick={onReload}>
        Show latest
      </button>
    </p>
  );
}
