import { fromText, toText, type Bytes } from '../api/bytes';
import { listSilos, type ListedSilo } from './membership';
import { unescaped } from './names';
import { membersIn, timeOf, type Source } from './reading';

const defaultBacklogLimit = 32 << 20;

/** The grain types with implicit subscriptions that the active silos have; null if that is unknown. */
export async function runningSubscribers(source: Source, signal: AbortSignal): Promise<Set<Bytes> | null> {
  const silos = await silosOf(source, signal);
  const running = silos.filter(({ isActive }) => isActive);
  if (silos.length === 0 || running.some(({ application }) => application === null)) {
    return null;
  }
  return new Set(running.flatMap(({ application }) => application?.['Subscribers']).map((type) => fromText(String(type))));
}

/** GranaryQueueOptions.MaxBacklogBytes of the newest silo that has recorded it, or else its default. */
export async function backlogLimitOf(source: Source, provider: Bytes, signal: AbortSignal): Promise<number> {
  const silos = (await silosOf(source, signal)).toSorted((one, other) => timeOf(other.row['StartTime']) - timeOf(one.row['StartTime']));
  const limits = silos.map(({ application }) => Number(membersIn(application?.['MaxBacklogBytes'])[idOf(provider)]));
  return limits.find((limit) => limit > 0) ?? defaultBacklogLimit;
}

const idOf = (folder: Bytes): string => toText(unescaped(folder.split('/').at(-2) ?? '')) ?? '';

// The silos that belong to the service, or may belong to it.
async function silosOf({ service, clusters, readable }: Source, signal: AbortSignal): Promise<ListedSilo[]> {
  const silos = await Promise.all(clusters.map((cluster) => listSilos(cluster, readable, signal)));
  return silos.flat().filter(({ application }) => application === null || application['ServiceId'] === idOf(service));
}
