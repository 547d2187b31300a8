import type { Bytes } from '../api/bytes';
import { ApiError } from '../api/client';
import { get } from '../api/keys';
import { mayRead, membersIn, membersOf, pairsOf, type Source } from './reading';
import { sizesOf, type FolderSize } from './sizes';
import type { StateAddress } from './states';

const maxProviders = 200;

/** How far the data of one provider has moved: MoveProgress of Granary.Orleans. */
export interface Move {
  /** storage/NAME, or reminders. */
  folder: Bytes;
  phase: string;
  /** The number of states or reminders in the old store; NaN if it cannot be listed. */
  oldCount: number;
  size: FolderSize | undefined;
}

export async function movesOf(source: Source, signal: AbortSignal): Promise<Move[]> {
  const { service, readable } = source;
  const key = `${service}move/record`;
  const record = mayRead(readable, key) ? (await get(key, null, signal)).pair : null;
  if (!record) {
    return [];
  }
  const [finished, back, ...sizes] = await Promise.all([
    pairsOf(`${service}move/finished/`, readable, maxProviders, signal),
    pairsOf(`${service}move/back/`, readable, maxProviders, signal),
    sizesOf(service, signal),
    sizesOf(`${service}storage/`, signal),
  ]);
  const phaseOf = (folder: Bytes, isRehearsal: boolean): string => {
    if (back.some((pair) => pair.key === `${service}move/back/${folder}`)) {
      return 'Moved back';
    }
    return isRehearsal ? 'Rehearsal' : finished.some((pair) => pair.key === `${service}move/finished/${folder}`) ? 'Finished' : 'Moving';
  };
  return Object.entries(membersIn(membersOf(record.value)['Providers'])).map(([folder, json]) => {
    const provider = membersIn(json);
    return {
      folder,
      phase: phaseOf(folder, provider['IsRehearsal'] === true),
      oldCount: Number(membersIn(provider['Content'])['Count']),
      size: sizes.flat().find((size) => size.folder === `${service}${folder}/`),
    };
  });
}

/** Whether a cleared state needs a tombstone, which only a silo can write because it names the state's type. */
export async function needsTombstones({ service, provider }: StateAddress): Promise<boolean> {
  const folder = `storage/${provider}`;
  const names = ['record', `finished/${folder}`, 'phase', 'finished'];
  try {
    const [record, finished, phase, allFinished] = await Promise.all(names.map(async (name) => (await get(`${service}move/${name}`)).pair));
    if (!record) {
      return Boolean(phase) && !allFinished;
    }
    return folder in membersIn(membersOf(record.value)['Providers']) && (!finished || finished.value === 'Finished');
  } catch (error) {
    if (error instanceof ApiError && error.isDenied) {
      const remedy = `Ask for permission to read ${service}move/, which says whether that is safe.`;
      throw new Error(`Nothing was cleared. ${remedy}`, { cause: error });
    }
    throw error;
  }
}
