import type { Bytes } from '../api/bytes';
import { ApiError } from '../api/client';
import { prefixRange, range, type KeyValue, type Lease } from '../api/keys';
import { concurrency, listLeases, scanLeases, type LeaseScan } from './scan';

// etcd's clients name a contender's key NAME/LEASE, with the lease's ID in hexadecimal. A contender waits for every older key below
// NAME/, which includes the keys of the locks NAME/a and NAME/b. Those two do not wait for each other.

const maxContenders = 500;

export interface Lock {
  /** The name with its final slash. */
  prefix: Bytes;
  contenders: number;
  /** Null if the user may not read all keys below the name. */
  isHeld: boolean | null;
}

export const lockOf = (key: Bytes): Bytes => key.slice(0, key.lastIndexOf('/') + 1);

/** Whether a key holds its own lock, given all older keys below that lock's name. */
export const holds = ({ key }: KeyValue, older: KeyValue[]): boolean => !older.some((other) => other.key.startsWith(lockOf(key)));

const locksOf = ({ id, keys }: Lease): Bytes[] => keys.filter((key) => key.endsWith(`/${BigInt(id).toString(16)}`)).map(lockOf);

/** Finds the locks and elections through the keys of the leases. */
export async function findLocks(signal: AbortSignal): Promise<LeaseScan<Lock>> {
  const scan = await scanLeases(await listLeases(signal), maxContenders, locksOf, signal);
  const prefixes = [...new Set(scan.found)].toSorted();
  const read = async (prefix: Bytes): Promise<Lock> => ({
    prefix,
    contenders: scan.found.filter((one) => one === prefix).length,
    isHeld: await isHeld(prefix, signal),
  });
  const found: Lock[] = [];
  while (found.length < prefixes.length) {
    found.push(...(await Promise.all(prefixes.slice(found.length, found.length + concurrency).map(read))));
  }
  return { ...scan, found };
}

async function isHeld(prefix: Bytes, signal: AbortSignal): Promise<boolean | null> {
  try {
    const { pairs } = await range(prefixRange(prefix), { limit: 1, byCreation: true, keysOnly: true, signal });
    return pairs.some(({ key }) => lockOf(key) === prefix);
  } catch (error) {
    if (error instanceof ApiError && error.isDenied) {
      return null;
    }
    throw error;
  }
}
