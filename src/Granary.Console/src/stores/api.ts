import { toBase64 } from '../api/bytes';
import { call } from '../api/client';

// The messages of protos/granary/stores.proto. JSON omits the first value of an enum.

export interface StoreSettings {
  replicas?: number;
  port?: number;
  quota_bytes?: string;
  retention?: { milliseconds?: string; revisions?: string };
  clients?: { common_names?: string[] };
  advertise?: { client_urls?: string[] };
  max_requests_per_second?: string;
  max_bytes_per_second?: string;
}

export interface StoreStatus {
  name: string;
  id: string;
  state?: 'READY' | 'MOVING' | 'DEGRADED' | 'UNAVAILABLE' | 'DELETED';
  settings: StoreSettings;
  endpoints?: string[];
  replicas?: { member: string; phase?: 'SERVING' | 'LEAVING'; error?: string }[];
  leader?: string;
  revision?: string;
  size_bytes?: string;
  errors?: string[];
  purge_time?: string;
  condition?: { detail?: string; next_step?: string; warnings?: string[] };
  load?: { requests?: number; written_bytes?: number; sent_bytes?: number };
}

export interface StoreList {
  stores?: StoreStatus[];
  members?: StoreMember[];
}

interface StoreMember {
  id: string;
  name: string;
  responds?: boolean;
  drained?: boolean;
  zone?: string;
  replicas?: number;
  leaders?: number;
  max_replicas?: number;
  warnings?: string[];
}

export const route = (method: string): string => `/v3/granary/store/${method}`;

// Also in base64, this is below the 500 KiB that every server accepts.
const chunkBytes = 360 * 1024;

/** Checks the request, uploads the snapshot, and creates the store. */
export async function createFrom(request: object, snapshot: File, onProgress: (sent: number) => void, signal: AbortSignal): Promise<void> {
  const upload = { upload_id: (crypto.getRandomValues(new BigUint64Array(1))[0]! | 1n).toString() };
  await call(route('create'), { ...request, ...upload, dry_run: true }, signal);
  for (let offset = 0; offset <= snapshot.size; offset += chunkBytes) {
    const chunk = new Uint8Array(await snapshot.slice(offset, offset + chunkBytes).arrayBuffer());
    const data = toBase64(Array.from(chunk, (byte) => String.fromCharCode(byte)).join(''));
    await call(route('upload'), { ...upload, offset, data }, signal);
    onProgress(offset + chunk.length);
  }
  await call(route('create'), { ...request, ...upload }, signal);
}
