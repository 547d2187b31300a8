import { prefixEnd, toBase64, type Bytes } from '../api/bytes';
import { call } from '../api/client';
import { deletionOf, guarded, putOf, unchanged, type Outcome } from '../api/keys';
import type { Int64 } from '../api/types';
import { randomHex } from './names';
import type { StateAddress } from './states';

// The default of GranaryGrainStorageOptions.PieceBytes. A reader takes chunks of any size.
const chunkBytes = 1 << 20;
const uploadSeconds = 600;

export const needsChunks = (value: Bytes): boolean => value.length > chunkBytes;

/** The chunks of a value, with their keys below a prefix. */
export const split = (prefix: Bytes, value: Bytes): [key: Bytes, chunk: Bytes][] =>
  Array.from({ length: Math.ceil(value.length / chunkBytes) }, (_, index) => [
    prefix + String(index).padStart(3, '0'),
    value.slice(index * chunkBytes, (index + 1) * chunkBytes),
  ]);

export const deletionBelow = (prefix: Bytes): object => ({
  request_delete_range: { key: toBase64(prefix), range_end: toBase64(prefixEnd(prefix)) },
});

/** Holds a lease during some work. It also ends if the page is closed. */
export async function withLease<T>(seconds: number, work: (lease: Int64) => Promise<T>): Promise<T> {
  const { ID } = await call<{ ID: Int64 }>('/v3/lease/grant', { TTL: seconds });
  try {
    return await work(ID);
  } finally {
    await Promise.allSettled([call('/v3/lease/revoke', { ID })]);
  }
}

/**
 * Writes a large state as StateChunks of Granary.Orleans does: a marker, the chunks, and then a txn that replaces the marker with a
 * reference. A later writer removes the chunks of a marker whose lease has ended.
 */
export function writeChunks(
  address: StateAddress, value: Bytes, commit: (condition: object, operations: object[]) => Promise<Outcome>,
): Promise<Outcome> {
  const id = randomHex(16);
  const provider = `${address.service}storage/${address.provider}/`;
  const marker = `${provider}!unfinished/${id}`;
  const chunks = `${provider}pieces/${id}/`;
  const unmark = deletionOf(marker);
  return withLease(uploadSeconds, async (lease) => {
    const revision = revisionOf(await guarded(marker, '0', putOf(marker, lease)));
    try {
      for (const [key, chunk] of split(chunks, value)) {
        revisionOf(await guarded(marker, revision, putOf(key, chunk)));
      }
      return await commit(unchanged(marker, revision), [putOf(address.key, ''), putOf(address.reference, `${id} ${value.length}`), unmark]);
    } finally {
      // It does nothing after the commit.
      await Promise.allSettled([guarded(marker, revision, unmark, deletionBelow(chunks))]);
    }
  });
}

function revisionOf(outcome: Outcome): Int64 {
  if (!outcome.isDone) {
    throw new Error('Nothing was saved, because the upload has taken too long. Try again.');
  }
  return outcome.revision;
}
