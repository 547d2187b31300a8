import type { Bytes } from '../api/bytes';
import { prefixRange, range } from '../api/keys';

// These repeat Charge and BacklogUsage of Granary.Orleans.
const overheadBytes = 256;
const bytesPerStream = 768;
const capacity = 3;
const streamWeight = 16;

/** The bytes in a queue, and the rule by which a producer decides whether it takes more. */
export class Backlog {
  private bytes = 0;
  private measuredBytes = 0;
  private readonly ofNamespaces = new Map<string, number>();
  private readonly ofStreams = new Map<string, number>();

  private constructor(private readonly limit: number) {}

  static async measure(queue: Bytes, limit: number, signal: AbortSignal): Promise<Backlog> {
    const backlog = new Backlog(limit);
    for (const { key } of (await range(prefixRange(queue), { keysOnly: true, signal })).pairs) {
      backlog.add(key);
    }
    backlog.measuredBytes = backlog.bytes;
    return backlog;
  }

  /** Whether so much has been added that the deliveries and the other producers' writes since the measurement matter. */
  get isOutdated(): boolean {
    return this.bytes - this.measuredBytes > this.limit / 16;
  }

  admits(entry: Bytes): boolean {
    const { space, stream } = chargeOf(entry);
    const weighted = this.bytes + (this.ofNamespaces.get(space) ?? 0) + streamWeight * (this.ofStreams.get(stream) ?? 0);
    return this.bytes < this.limit || weighted < capacity * this.limit;
  }

  add(entry: Bytes): void {
    const { space, stream, bytes } = chargeOf(entry);
    const total = bytes + (this.ofStreams.has(stream) ? 0 : bytesPerStream);
    this.bytes += total;
    this.ofNamespaces.set(space, (this.ofNamespaces.get(space) ?? 0) + total);
    this.ofStreams.set(stream, (this.ofStreams.get(stream) ?? 0) + bytes);
  }
}

function chargeOf(entry: Bytes): { space: string; stream: string; bytes: number } {
  const [, space = '', stream = '', bytes = 0] = /(?:-([0-9a-f]{8})([0-9a-f]{8}))?-(\d+)$/.exec(entry) ?? [];
  return { space, stream, bytes: Number(bytes) + overheadBytes };
}
