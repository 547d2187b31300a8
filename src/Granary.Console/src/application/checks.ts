import { show, toBase64, toText, type Bytes } from '../api/bytes';
import { ApiError, call } from '../api/client';
import { get } from '../api/keys';
import { needsChunks, split, withLease } from './chunks';
import { randomHex } from './names';
import type { StateAddress } from './states';

const leaseSeconds = 30;
const responseTimeout = 5000;
const pollInterval = 100;

/** No silo has said whether the application can read a state. */
export class UncheckedError extends Error {
  constructor(cause: string) {
    super(`Nothing was saved, because the state could not be checked. ${cause} If you save it unchecked, the grain may fail to activate.`);
  }
}

/** Asks the silos through the store whether the application can read a value as this state. StateChecks of Granary.Orleans responds. */
export async function checkState(address: StateAddress, value: Bytes): Promise<void> {
  const objection = await objectionTo(address, value);
  if (objection !== '') {
    throw new Error(`Nothing was saved. ${toText(objection) ?? show(objection)}`);
  }
}

// The lease removes the request and its response.
async function objectionTo({ service, path }: StateAddress, value: Bytes): Promise<Bytes> {
  const folder = `${service}checks/`;
  const id = randomHex(16);
  const request = `${folder}requests/${id}/${path}`;
  const puts: [Bytes, Bytes][] = needsChunks(value) ? [...split(`${folder}chunks/${id}/`, value), [request, '']] : [[request, value]];
  try {
    return await withLease(leaseSeconds * puts.length, async (lease) => {
      for (const [key, part] of puts) {
        await call('/v3/kv/put', { key: toBase64(key), value: toBase64(part), lease });
      }
      return responseAt(`${folder}responses/${id}`, responseTimeout * puts.length);
    });
  } catch (error) {
    throw error instanceof ApiError && error.isDenied ? new UncheckedError(`Ask for permission to read and write ${show(folder)}.`) : error;
  }
}

async function responseAt(key: Bytes, timeout: number): Promise<Bytes> {
  const deadline = performance.now() + timeout;
  while (performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, pollInterval));
    const { pair } = await get(key);
    if (pair) {
      return pair.value;
    }
  }
  throw new UncheckedError('No silo has responded. Start one whose grain class declares this state.');
}
