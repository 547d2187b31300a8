import { useRef, useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { prefixRange, storePosition } from '../api/keys';
import type { Int64 } from '../api/types';
import { useLoad } from '../ui/load';

export interface Liveness {
  /** Whether the server fails to confirm that it is current. */
  isStale: boolean;
  /** The store's revision at the last check; null before the first. */
  revision: Int64 | null;
  /** Where the store was when the page last found it restored or replaced. */
  restored: { revision: Int64 } | null;
  /** Reports the revision of an event. */
  onSeen: (revision: Int64) => void;
}

/** A watch is silent when nothing changes, but also when its server hangs, is cut off or has been restored. A read tells these apart. */
export function useLiveness(prefix: Bytes, from: Int64 | null): Liveness {
  const known = useRef({ cluster: '', revision: 0n });
  const [found, setFound] = useState<{ revision: Int64; prefix: Bytes; from: Int64 | null } | null>(null);
  const onSeen = (revision: Int64): void => {
    known.current.revision = BigInt(revision) > known.current.revision ? BigInt(revision) : known.current.revision;
  };
  const check = async (signal: AbortSignal): Promise<Int64> => {
    // The read is linearizable, so it cannot return less than was known before it started.
    const before = { ...known.current };
    const { cluster, revision } = await storePosition(prefixRange(prefix).start, signal);
    if (BigInt(revision) < before.revision || (before.cluster !== '' && cluster !== before.cluster)) {
      known.current.revision = 0n;
      setFound({ revision, prefix, from });
    }
    known.current.cluster = cluster;
    onSeen(revision);
    return revision;
  };
  const { value, isStale } = useLoad(check, [prefix], { isCheap: true });
  return { isStale, revision: value, restored: found?.prefix === prefix && found.from === from ? found : null, onSeen };
}
