import { ApiError, call } from '../api/client';
import { lease, type Lease } from '../api/keys';
import type { Int64 } from '../api/types';

// A browser opens at most six connections to a server.
const concurrency = 4;
const leasesPerMatch = 20;

/** A lease with its keys. A user who may not read all of them sees none. */
export interface ScannedLease extends Lease {
  areKeysHidden: boolean;
}

export interface LeaseScan<T> {
  found: T[];
  examined: number;
  total: number;
}

export const leaseIds = async (signal: AbortSignal): Promise<Int64[]> =>
  ((await call<{ leases?: { ID: Int64 }[] }>('/v3/lease/leases', {}, signal)).leases ?? []).map(({ ID }) => ID);

/** Reads leases one by one, which is the only way to learn their keys. It stops after enough results, or after a bounded number of leases. */
export async function scanLeases<T>(ids: Int64[], wanted: number, select: (lease: ScannedLease) => T[], signal: AbortSignal): Promise<LeaseScan<T>> {
  const found: T[] = [];
  let examined = 0;
  while (examined < Math.min(ids.length, wanted * leasesPerMatch) && found.length < wanted) {
    const leases = await Promise.all(ids.slice(examined, examined + concurrency).map((id) => withKeys(id, signal)));
    found.push(...leases.filter(({ remaining }) => remaining >= 0).flatMap(select));
    examined += leases.length;
  }
  return { found, examined, total: ids.length };
}

async function withKeys(id: Int64, signal: AbortSignal): Promise<ScannedLease> {
  try {
    return { ...(await lease(id, true, signal)), areKeysHidden: false };
  } catch (error) {
    if (error instanceof ApiError && error.isDenied) {
      return { ...(await lease(id, false, signal)), areKeysHidden: true };
    }
    throw error;
  }
}
