import { prefixEnd, show, toBase64, type Bytes } from '../api/bytes';
import { ApiError } from '../api/client';
import { get, guarded, type Outcome } from '../api/keys';
import type { Int64 } from '../api/types';
import { needsTombstones } from './moves';
import { escaped } from './names';
import { chunksOf, withWholeValue, type StateAddress } from './states';

/** Stores a state unless it has changed since a revision. */
export const correctState = (address: StateAddress, value: Bytes, modRevision: Int64): Promise<Outcome> =>
  replace(address, modRevision, { request_put: { key: toBase64(address.key), value: toBase64(value) } });

/** Deletes a state unless it has changed since a revision. */
export async function clearState(address: StateAddress, modRevision: Int64): Promise<Outcome> {
  if (await needsTombstones(address)) {
    throw new Error(
      "Nothing was cleared, because this storage takes part in a move, and the old provider's copy would return. " +
        'Have the grain clear its state, or finish the move and deploy without it.',
    );
  }
  return replace(address, modRevision, { request_delete_range: { key: toBase64(address.key) } });
}

// The txn also writes the notice of a recovery, on which every silo deactivates the grain (RecoveryWatch). The indexes follow the write
// as they follow any other client's. The reference changes only with its state, so the state's revision guards both.
async function replace(address: StateAddress, modRevision: Int64, operation: object): Promise<Outcome> {
  const notice = `${address.service}storage/!recovered`;
  const operations = [operation, { request_put: { key: toBase64(notice), value: toBase64(escaped(address.grain)) } }];
  try {
    const { pair: reference } = await get(address.reference);
    if (reference) {
      const chunks = chunksOf(address.key, reference);
      operations.push(
        { request_delete_range: { key: toBase64(reference.key) } },
        { request_delete_range: { key: toBase64(chunks), range_end: toBase64(prefixEnd(chunks)) } },
      );
    }
    const outcome = await guarded(address.key, modRevision, ...operations);
    return outcome.isDone || !outcome.theirs ? outcome : { ...outcome, theirs: await withWholeValue(outcome.theirs) };
  } catch (error) {
    if (error instanceof ApiError && error.isDenied) {
      throw new Error(
        `Nothing was changed. Ask for permission to write this grain's keys and ${show(notice)}, which makes the grain read its new state.`,
        { cause: error },
      );
    }
    throw error;
  }
}
