import { show, toBase64, type Bytes } from '../api/bytes';
import { call } from '../api/client';
import { get } from '../api/keys';
import type { TxnResponse } from '../api/types';
import type { Entry } from './entries';

/**
 * Moves a dead letter to the end of its stream's queue, as DeadLetters.RedeliverAsync does. ApplicationTests compares the keys that the
 * two write. The value stays as it is: its subscription restricts the delivery, and a queue ignores its error.
 * @param provider The folder of the stream provider.
 */
export async function redeliver(provider: Bytes, { stored, stream }: Entry): Promise<void> {
  const countKey = `${provider}count`;
  const count = Number((await get(countKey)).pair?.value);
  if (!stream) {
    throw new Error('The value is not a dead letter, so it can only be deleted.');
  }
  if (!Number.isInteger(count) || count < 1) {
    throw new Error(`${show(countKey)} does not hold the number of queues. Start a silo, which stores it.`);
  }

  // The hashes of the namespace and the stream, by which producers measure a backlog. Letters of an earlier release have none.
  const hashes = /-([0-9a-f]{16})-\d+$/.exec(stored.key)?.[1] ?? '0'.repeat(16);
  const entry = `${provider}${queueOf(stream.hash, count)}/${newEntryId()}-${hashes}-${stored.value.length}`;
  const letter = toBase64(stored.key);
  const { succeeded } = await call<TxnResponse>('/v3/kv/txn', {
    compare: [{ key: letter, target: 'MOD', result: 'EQUAL', mod_revision: stored.modRevision }],
    success: [{ request_put: { key: toBase64(entry), value: toBase64(stored.value) } }, { request_delete_range: { key: letter } }],
  });
  if (!succeeded) {
    throw new Error('Another client has redelivered, changed or deleted this letter. Refresh the list.');
  }
}

// Orleans spreads the queues evenly on a ring of 32-bit hashes, and a stream belongs to the next one.
const queueOf = (hash: number, count: number): number => Math.ceil(hash / (Math.floor(2 ** 32 / count) + 1)) % count;

// The time, and then random digits.
function newEntryId(): string {
  const random = [...crypto.getRandomValues(new Uint8Array(10))].map((byte) => byte.toString(16).padStart(2, '0'));
  return Date.now().toString(16).padStart(12, '0') + random.join('');
}
