import { show, type Bytes } from '../api/bytes';
import { deletionOf, get, guarded, putOf } from '../api/keys';
import { bytes } from '../ui/format';
import { Backlog } from './backlog';
import { backlogLimitOf } from './deployment';
import type { Entry } from './entries';
import { randomHex } from './names';
import type { Source } from './reading';

export type Redelivered = 'moved' | 'full' | 'changed' | 'invalid';

/**
 * Moves dead letters to the end of their streams' queues, as DeadLetters.RedeliverAsync does. ApplicationTests compares the keys that the
 * two write. A value stays as it is: its subscription restricts the delivery, and a queue ignores its error.
 */
export class Redelivery {
  private readonly backlogs = new Map<Bytes, Backlog>();

  // A later letter of such a stream must not overtake the one that was refused.
  private readonly fullStreams = new Set<string>();

  private constructor(
    private readonly provider: Bytes,
    private readonly queueCount: number,
    private readonly limit: number,
    private readonly signal: AbortSignal,
  ) {}

  /** @param provider The folder of the stream provider. */
  static async start(source: Source, provider: Bytes, signal: AbortSignal): Promise<Redelivery> {
    const countKey = `${provider}count`;
    const count = Number((await get(countKey, null, signal)).pair?.value);
    if (!Number.isInteger(count) || count < 1) {
      throw new Error(`${show(countKey)} does not hold the number of queues. Start a silo, which stores it.`);
    }
    return new Redelivery(provider, count, await backlogLimitOf(source, provider, signal), signal);
  }

  /** What to do about a full queue. */
  get remedy(): string {
    const setting = `GranaryQueueOptions.MaxBacklogBytes, which is ${bytes(this.limit)}`;
    return `Try again later, look for a slow, failing or absent subscriber, or raise ${setting}.`;
  }

  async move({ stored, stream }: Entry): Promise<Redelivered> {
    if (!stream) {
      return 'invalid';
    }

    // The hashes of the namespace and the stream, by which producers measure a backlog. Letters of an earlier release have none.
    const hashes = /-([0-9a-f]{16})-\d+$/.exec(stored.key)?.[1] ?? '0'.repeat(16);
    const queue = `${this.provider}${queueOf(stream.hash, this.queueCount)}/`;
    const entry = `${queue}${newEntryId()}-${hashes}-${stored.value.length}`;
    const backlog = await this.backlogOf(queue);
    if (this.fullStreams.has(stream.name) || !backlog.admits(entry)) {
      this.fullStreams.add(stream.name);
      return 'full';
    }
    const { isDone } = await guarded(stored.key, stored.modRevision, putOf(entry, stored.value), deletionOf(stored.key));
    if (isDone) {
      backlog.add(entry);
    }
    return isDone ? 'moved' : 'changed';
  }

  private async backlogOf(queue: Bytes): Promise<Backlog> {
    const known = this.backlogs.get(queue);
    const backlog = known && !known.isOutdated ? known : await Backlog.measure(queue, this.limit, this.signal);
    this.backlogs.set(queue, backlog);
    return backlog;
  }
}

// Orleans spreads the queues evenly on a ring of 32-bit hashes, and a stream belongs to the next one.
const queueOf = (hash: number, count: number): number => Math.ceil(hash / (Math.floor(2 ** 32 / count) + 1)) % count;

const newEntryId = (): string => Date.now().toString(16).padStart(12, '0') + randomHex(10);
