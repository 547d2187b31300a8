import { useRef, useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { deleteIfUnchanged, putIfUnchanged, type Outcome } from '../api/keys';
import type { Int64 } from '../api/types';
import { checkState, UncheckedError } from '../application/checks';
import { clearState, correctState } from '../application/corrections';
import { addressOf } from '../application/states';

export interface Saving {
  save: (key: Bytes, value: Bytes, modRevision: Int64) => Promise<Outcome>;
  /** Whether the next attempt skips the check, because the user has been told that it is not possible. */
  isUnchecked: boolean;
}

/**
 * Saves the key of a dialog. A grain's state is checked first, and its grain is notified.
 * @param input What the user has entered. A change of it causes a new check.
 */
export function useSaving(input: string): Saving {
  const [unchecked, setUnchecked] = useState<string | null>(null);
  const isUnchecked = unchecked === input;

  // A write without a response may have taken effect. A conflict with it is none with another client.
  const unanswered = useRef<{ key: Bytes; value: Bytes }[]>([]);
  const write: Saving['save'] = async (key, value, modRevision) => {
    const address = addressOf(key);
    const writing = address ? correctState(address, value, modRevision) : putIfUnchanged(key, value, modRevision);
    const outcome = await writing.catch((error: unknown) => {
      unanswered.current.push({ key, value });
      throw error;
    });
    const theirs = outcome.isDone ? null : outcome.theirs;
    if (!theirs || !unanswered.current.some((own) => own.key === key && own.value === theirs.value)) {
      return outcome;
    }
    unanswered.current = [];
    return theirs.value === value ? { isDone: true, revision: theirs.modRevision } : write(key, value, theirs.modRevision);
  };
  const save: Saving['save'] = async (key, value, modRevision) => {
    const address = addressOf(key);
    if (address && !isUnchecked) {
      await checkState(address, value).catch((error: unknown) => {
        setUnchecked(error instanceof UncheckedError ? input : null);
        throw error;
      });
    }
    return write(key, value, modRevision);
  };
  return { save, isUnchecked };
}

/** Deletes a key, and notifies the grain if the key is its state. */
export function remove(key: Bytes, modRevision: Int64): Promise<Outcome> {
  const address = addressOf(key);
  return address ? clearState(address, modRevision) : deleteIfUnchanged(key, modRevision);
}
