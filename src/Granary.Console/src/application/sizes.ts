import { fromBase64, toBase64, type Bytes } from '../api/bytes';
import { call } from '../api/client';
import type { Usage } from '../usage/api';

export interface FolderSize {
  folder: Bytes;
  keys: number;
  bytes: number;
  isEstimate: boolean;
}

/** The sizes of the largest folders below a prefix, as far as the user may read them. The server estimates those with many keys. */
export async function sizesOf(prefix: Bytes, signal: AbortSignal): Promise<FolderSize[]> {
  const usage = await call<Usage>('/v3/granary/usage', { prefix: toBase64(prefix), order: 'LIVE_BYTES', limit: 1000 }, signal);
  return (usage.prefixes ?? [])
    .filter((row) => !row.direct && row.keys)
    .map((row) => ({
      folder: fromBase64(row.prefix),
      keys: Number(row.keys),
      bytes: Number(row.live_bytes ?? 0),
      isEstimate: row.live_estimated ?? false,
    }));
}
