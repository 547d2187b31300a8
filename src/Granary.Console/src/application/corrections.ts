import { show, type Bytes } from '../api/bytes';
import { ApiError } from '../api/client';
import { commit, deletionOf, get, putOf, unchanged, type Outcome } from '../api/keys';
import type { Int64 } from '../api/types';
import { deletionBelow, needsChunks, writeChunks } from './chunks';
import { needsTombstones } from './moves';
import { escaped } from './names';
import { chunksOf, withWholeValue, type StateAddress } from './states';

/** Stores a state unless it has changed since a revision. */
export const correctState = (address: StateAddress, value: Bytes, modRevision: Int64): Promise<Outcome> =>
  needsChunks(value)
    ? writeChunks(address, value, (isUnfinished, operations) => replace(address, modRevision, operations, isUnfinished))
    : replace(address, modRevision, [putOf(address.key, value)]);

/** Deletes a state unless it has changed since a revision. */
export async function clearState(address: StateAddress, modRevision: Int64): Promise<Outcome> {
  if (await needsTombstones(address)) {
    throw new Error(
      "Nothing was cleared, because this storage takes part in a move, and the old provider's copy would return. " +
        'Have the grain clear its state, or finish the move and deploy without it.',
    );
  }
  return replace(address, modRevision, [deletionOf(address.key)]);
}

// The txn also writes the notice of a recovery, on which every silo deactivates the grain (RecoveryWatch). The indexes follow the write
// as they follow any other client's. The reference changes only with its state, so the state's revision guards both.
// A large state has the condition of its upload, and its changes put the new reference.
async function replace(address: StateAddress, modRevision: Int64, changes: object[], upload?: object): Promise<Outcome> {
  const notice = `${address.service}storage/!recovered`;
  const operations = [...changes, putOf(notice, escaped(address.grain))];
  try {
    const { pair: reference } = await get(address.reference);
    if (reference && !upload) {
      operations.push(deletionOf(reference.key));
    }
    if (reference) {
      operations.push(deletionBelow(chunksOf(address.key, reference)));
    }
    const outcome = await commit(address.key, [unchanged(address.key, modRevision), ...(upload ? [upload] : [])], operations);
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
