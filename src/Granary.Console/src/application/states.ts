import type { Bytes } from '../api/bytes';
import { get, prefixRange, range, type KeyValue } from '../api/keys';
import type { Span } from '../api/spans';
import { foldersOf, listKeys, valuesOf, type Source } from './reading';
import { sizesOf, type FolderSize } from './sizes';

// A state's key is SERVICE/storage/PROVIDER/NAME/TYPE/KEY/state. A large state has an empty value, and a reference that ends with
// /pieces instead. That has the ID and the total size of its chunks, which are below PROVIDER/pieces/ID/.
export const stateSuffix = '/state';
const referenceSuffix = '/pieces';
const maxReferences = 200;

/** A version of a state. Of a large one, the value is only the first chunk. */
export interface State extends KeyValue {
  size: number;
}

/** The parts of a state's key. */
export interface StateAddress {
  key: Bytes;
  /** The folders of the ServiceId, and of this state of all grains of the type. */
  service: Bytes;
  folder: Bytes;
  /** The key below the service's storage. */
  path: Bytes;
  provider: Bytes;
  /** TYPE/KEY */
  grain: Bytes;
  /** The key that refers to the chunks, if there are any. */
  reference: Bytes;
}

/** Returns null for a key that is not that of a state. */
export function addressOf(key: Bytes): StateAddress | null {
  const [, service, path = '', provider = '', name, grain = '', type] =
    /^(orleans\/[^/]+\/)storage\/(([^/!]+)\/([^/!]+)\/(([^/]+)\/.*)\/state)$/s.exec(key) ?? [];
  if (service === undefined) {
    return null;
  }
  return { key, service, folder: `${service}storage/${provider}/${name}/${type}/`, path, provider, grain, reference: referenceOf(key) };
}

/** The states of each grain type, by provider and state name. The folder of a row is PROVIDER/NAME/TYPE/. */
export async function grainTypesOf(source: Source, onRows: (rows: FolderSize[]) => void, signal: AbortSignal): Promise<FolderSize[]> {
  const rows: FolderSize[] = [];
  for (const provider of await foldersOf(`${source.service}storage/`, source.readable, signal)) {
    const names = await foldersOf(provider, source.readable, signal);
    const hasChunks = names.includes(`${provider}pieces/`);

    // Names are escaped, so a folder with this character is the provider's own.
    for (const name of names.filter((folder) => !folder.startsWith(`${provider}!`))) {
      for (const row of (await sizesOf(name, signal)).filter(({ folder }) => !/\/pieces\/[0-9a-f]{32}\/$/.test(folder))) {
        rows.push(hasChunks && !row.isEstimate ? await withChunks(row, source.readable, signal) : row);
      }
      onRows([...rows]);
    }
  }
  return rows;
}

/** Resolves the reference of a large state, at the revision of that version. */
export async function withValue(version: KeyValue, revision: string | null, signal: AbortSignal): Promise<State> {
  const reference = version.value === '' ? (await get(referenceOf(version.key), revision, signal)).pair : null;
  if (!reference) {
    return { ...version, size: version.value.length };
  }
  const { pair: chunk } = await get(`${chunksOf(version.key, reference)}000`, revision, signal);
  return { ...version, value: chunk?.value ?? '', size: sizeIn(reference) };
}

/** Whether a key-value may stand for a large state. */
export const mayHaveChunks = ({ key, value }: KeyValue): boolean => value === '' && addressOf(key) !== null;

/** Joins all chunks of the latest version of a large state. If that is a later one, a write that is based on this version fails. */
export async function withWholeValue(version: KeyValue, signal?: AbortSignal): Promise<KeyValue> {
  const { pair: reference, revision } = mayHaveChunks(version) ? await get(referenceOf(version.key), null, signal) : { pair: null };
  if (!reference) {
    return version;
  }
  const { pairs } = await range(prefixRange(chunksOf(version.key, reference)), { revision: revision ?? null, signal });
  return { ...version, value: pairs.map(({ value }) => value).join('') };
}

/** The prefix of the chunks to which a state's reference refers. */
export const chunksOf = (state: Bytes, reference: KeyValue): Bytes =>
  `${state.split('/').slice(0, 4).join('/')}/pieces/${reference.value.split(' ')[0]}/`;

const referenceOf = (state: Bytes): Bytes => state.slice(0, -stateSuffix.length) + referenceSuffix;

const isReference = (key: Bytes): boolean => key.endsWith(referenceSuffix);

const sizeIn = (reference: KeyValue): number => Number(reference.value.split(' ')[1]) || 0;

// The server counts a reference as a key of its type, and the chunks elsewhere.
async function withChunks(row: FolderSize, readable: Span[], signal: AbortSignal): Promise<FolderSize> {
  const page = await listKeys({ prefix: row.folder, from: null, size: maxReferences, matches: isReference }, readable, signal);
  const references = await valuesOf(page.keys, signal);
  return {
    ...row,
    keys: row.keys - references.length,
    bytes: references.reduce((sum, reference) => sum + sizeIn(reference), row.bytes),
    isEstimate: page.next !== null,
  };
}
