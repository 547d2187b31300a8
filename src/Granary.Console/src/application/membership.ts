import type { Bytes } from '../api/bytes';
import type { Span } from '../api/spans';
import { membersIn, membersOf, pairsOf, timeOf } from './reading';

export const maxSilos = 2000;

// Orleans' SiloStatus.
const active = 3;

// Orleans' default, for a silo that has not recorded its own.
const defaultHeartbeatTimeoutSeconds = 90;

/** A row of Orleans' membership table, with what its silo has stored under other keys. */
export interface ListedSilo {
  key: Bytes;
  /** The address with its generation. */
  id: Bytes;
  row: Record<string, unknown>;
  /** What it has recorded at its start: SiloApplication of Granary.Orleans. Null for a silo that records nothing. */
  application: Record<string, unknown> | null;
  aliveAt: number;
  /** Whether its heartbeats have stopped. Only another silo marks a row as dead, so the last one to crash stays listed as active. */
  isSilent: boolean;
  isActive: boolean;
}

export async function listSilos(cluster: Bytes, readable: Span[], signal: AbortSignal): Promise<ListedSilo[]> {
  const read = async (folder: string): Promise<Map<Bytes, Bytes>> => {
    const prefix = `${cluster}membership/${folder}/`;
    return new Map((await pairsOf(prefix, readable, maxSilos, signal)).map(({ key, value }) => [key.slice(prefix.length), value]));
  };
  const [rows, heartbeats, origins] = await Promise.all([read('silos'), read('alive'), read('origins')]);
  return [...rows].map(([id, value]) => {
    const row = membersOf(value);
    const recorded = membersOf(origins.get(id) ?? '')['Application'];
    const application = recorded ? membersIn(recorded) : null;
    const aliveAt = Math.max(timeOf(row['IsAliveAt']), timeOf(heartbeats.get(id)) || 0);
    const timeoutSeconds = Number(application?.['HeartbeatTimeoutSeconds']) || defaultHeartbeatTimeoutSeconds;
    const isSilent = Date.now() - aliveAt > 1000 * timeoutSeconds;
    const isActive = row['Status'] === active && !isSilent;
    return { key: `${cluster}membership/silos/${id}`, id, row, application, aliveAt, isSilent, isActive };
  });
}
