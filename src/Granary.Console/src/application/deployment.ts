import { fromText, toText, type Bytes } from '../api/bytes';
import { unescaped } from './names';
import { membersIn, membersOf, pairsOf, timeOf, type Source } from './reading';

const maxSilos = 2000;
const defaultBacklogLimit = 32 << 20;

// Orleans' SiloStatus.
const active = 3;

/** What a silo has recorded about its application at its start: SiloApplication of Granary.Orleans. */
interface Deployed {
  isActive: boolean;
  startedAt: number;
  /** Null for a silo that records nothing. */
  application: Record<string, unknown> | null;
}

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
  const silos = (await silosOf(source, signal)).toSorted((one, other) => other.startedAt - one.startedAt);
  const limits = silos.map(({ application }) => Number(membersIn(application?.['MaxBacklogBytes'])[idOf(provider)]));
  return limits.find((limit) => limit > 0) ?? defaultBacklogLimit;
}

const idOf = (folder: Bytes): string => toText(unescaped(folder.split('/').at(-2) ?? '')) ?? '';

// The silos that belong to the service, or may belong to it.
async function silosOf({ service, clusters, readable }: Source, signal: AbortSignal): Promise<Deployed[]> {
  const silos: Deployed[] = [];
  for (const cluster of clusters) {
    const [rows, origins] = [`${cluster}membership/silos/`, `${cluster}membership/origins/`];
    const recorded = new Map((await pairsOf(origins, readable, maxSilos, signal)).map(({ key, value }) => [key, value]));
    for (const { key, value } of await pairsOf(rows, readable, maxSilos, signal)) {
      const row = membersOf(value);
      const json = membersOf(recorded.get(origins + key.slice(rows.length)) ?? '')['Application'];
      const application = json ? membersIn(json) : null;
      if (application === null || application['ServiceId'] === idOf(service)) {
        silos.push({ isActive: row['Status'] === active, startedAt: timeOf(row['StartTime']), application });
      }
    }
  }
  return silos;
}
