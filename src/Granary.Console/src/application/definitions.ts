import { fromBase64, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { plural } from '../ui/format';
import { countOf, foldersOf, maxFolders, membersIn, membersOf, pairsOf, timeOf, type Source } from './reading';

/** One definition of an index: the IndexRecord of Granary.Orleans. An index has several while a deployment changes it. */
export interface Definition {
  /** SERVICE/indexes/TYPE/NAME/ID/ */
  folder: Bytes;
  /** The folders of the state's type, and of the index. */
  type: Bytes;
  index: Bytes;
  /** The kind of each part of its values. */
  kinds: string;
  ignoresCase: boolean;
  /** For each part, the numbers of its enum by their names. */
  enums: [name: string, number: string][][];
  isComplete: boolean;
  status: string;
  blockingState: Bytes | null;
  duplicates: number;
  usedAt: number;
}

export async function definitionsOf(source: Source, signal: AbortSignal): Promise<Definition[]> {
  const below = (folder: Bytes): Promise<Bytes[]> => foldersOf(folder, source.readable, signal);

  // Names are escaped, so a folder with this character is the provider's own.
  const types = (await below(`${source.service}indexes/`)).filter((folder) => !folder.includes('/!'));
  const indexes = (await Promise.all(types.map(below))).flat();
  return (await Promise.all(indexes.map((index) => definitionsIn(index, source, signal)))).flat();
}

export async function definitionsIn(index: Bytes, { readable }: Source, signal: AbortSignal): Promise<Definition[]> {
  const records = await pairsOf(`${index}!records/`, readable, maxFolders, signal);
  return Promise.all(
    records.map(async (record) => {
      const definition = definitionOf(index, record);
      return { ...definition, duplicates: await countOf(`${definition.folder}duplicates/`, readable, signal) };
    }),
  );
}

export const parentOf = (folder: Bytes): Bytes => folder.replace(/[^/]*\/$/, '');

const numbersIn = (json: unknown): [string, string][] => Object.entries(membersIn(json)).map(([name, number]) => [name, String(number)]);

function definitionOf(index: Bytes, { key, value, modRevision }: KeyValue): Omit<Definition, 'duplicates'> {
  const record = membersOf(value);
  const { Error: error, BlockingState: blocking, Kinds: kinds, Enums: enums } = record;
  const revision = Number(record['Revision']);
  const isInPass = Number(record['PassRevision']) > 0;

  // A record with a later revision than its own has come from another store.
  const isComplete = record['IsBuilt'] === true && !isInPass && !error && revision > 0 && revision <= Number(modRevision);
  const pass = `${record['IsBuilt'] === true ? 'Rebuilding' : 'Building'}: ${plural(Number(record['IndexedStates']) || 0, 'state')} so far`;
  return {
    folder: `${index}${key.split('/').at(-1)}/`,
    type: parentOf(index),
    index,
    kinds: typeof kinds === 'string' ? kinds : '',
    ignoresCase: record['IgnoresCase'] === true,
    enums: Array.isArray(enums) ? enums.map(numbersIn) : [],
    isComplete,
    status: typeof error === 'string' ? `Blocked: ${error}` : isComplete ? 'Complete' : isInPass ? pass : 'Waiting for a silo to build it',
    blockingState: typeof blocking === 'string' && /^([\w+/]{4})*([\w+/]{2}[\w+/=]=)?$/.test(blocking) ? fromBase64(blocking) : null,
    usedAt: timeOf(record['UsedAt']),
  };
}
