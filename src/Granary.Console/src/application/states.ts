import type { Bytes } from '../api/bytes';
import { get, type KeyValue } from '../api/keys';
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
  const referenceKey = version.key.slice(0, -stateSuffix.length) + referenceSuffix;
  const reference = version.value === '' ? (await get(referenceKey, revision, signal)).pair : null;
  if (!reference) {
    return { ...version, size: version.value.length };
  }
  const provider = version.key.split('/').slice(0, 4).join('/');
  const { pair: chunk } = await get(`${provider}/pieces/${reference.value.split(' ')[0]}/000`, revision, signal);
  return { ...version, value: chunk?.value ?? '', size: sizeIn(reference) };
}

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
