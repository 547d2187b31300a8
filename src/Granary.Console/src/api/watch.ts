import { fromBase64, toBase64, type Bytes } from './bytes';
import { ApiError, currentToken, epoch, lose, noted } from './client';
import { keyValueOf, type KeyValue, type Range } from './keys';
import type { Int64, WatchResponse } from './types';

// gRPC's code for what may well be served a little later.
const unavailable = 14;

const heartbeatInterval = 5000;

export interface Change {
  key: Bytes;
  isDelete: boolean;
  revision: Int64;
  after: KeyValue | null;
  before: KeyValue | null;
}

export interface WatchFollower {
  onChanges: (changes: Change[]) => void;
  /** It follows from now on. */
  onFollowing: () => void;
  /** What was up to here is not known any more: changes have been missed. */
  onCompacted: (revision: Int64) => void;
  onError: (error: Error) => void;
  /** The connection has fallen silent, and is replaced. */
  onSilent?: () => void;
  /** All changes up to this revision have been delivered. */
  onProgress?: (revision: Int64) => void;
}

/**
 * Follows keys over a WebSocket, and goes on from the next revision when the connection was lost. It is a WebSocket, and not a fetch that lasts:
 * of those a browser keeps six for all its pages. Its header cannot be set, so the token goes as the gateway takes it, as a subprotocol.
 */
export class Watch {
  private socket: WebSocket | null = null;
  private token: string | null = null;
  private next: bigint;
  private isOver = false;
  // How often in a row it was over before it began.
  private failures = 0;
  private unfollow: () => void;

  // A proxy can stop forwarding without closing the connection.
  private readonly heartbeat = setInterval(() => this.beat(), heartbeatInterval);
  private awaitsResponse = false;

  constructor(
    private readonly of: Range,
    from: Int64 | null,
    private readonly follower: WatchFollower,
    private readonly filters: readonly ('NOPUT' | 'NODELETE')[] = [],
  ) {
    this.next = from === null ? 0n : BigInt(from);
    this.unfollow = epoch.follow(() => this.connect());
    this.connect();
  }

  close(): void {
    this.isOver = true;
    this.unfollow();
    clearInterval(this.heartbeat);
    this.drop();
  }

  /** The server ignores this while the watch is catching up. */
  requestProgress(): void {
    if (this.socket?.readyState === WebSocket.OPEN) {
      this.socket.send(JSON.stringify({ progress_request: {} }));
    }
  }

  private beat(): void {
    if (this.socket && this.awaitsResponse) {
      this.follower.onSilent?.();

      // A browser starts no further handshake with the server while this one hangs.
      this.socket.close();
      this.connect();
    } else if (this.socket) {
      this.awaitsResponse = true;
      this.requestProgress();
    }
  }

  private drop(): void {
    this.awaitsResponse = false;
    const socket = this.socket;
    this.socket = null;
    if (socket?.readyState === WebSocket.CONNECTING) {
      // The browser reports closing it earlier as a failure.
      socket.onopen = () => socket.close();
    } else {
      socket?.close();
    }
  }

  private connect(): void {
    this.drop();
    this.token = currentToken();
    const url = new URL('/v3/watch', location.href);
    url.protocol = url.protocol.replace('http', 'ws');
    const socket = this.token === null ? new WebSocket(url) : new WebSocket(url, ['Bearer', this.token]);
    this.socket = socket;
    socket.onopen = () => socket.send(JSON.stringify({ create_request: this.request() }));
    socket.onmessage = ({ data }) => this.socket === socket && this.take(JSON.parse(data as string) as { result?: WatchResponse; error?: { message: string; code: number } });
    socket.onclose = () => {
      if (this.socket === socket && !this.isOver) {
        this.goOnLater();
      }
    };
  }

  private goOnLater(): void {
    this.drop();
    setTimeout(() => this.isOver || void lose(), this.failures === 0 ? 0 : Math.min(10_000, 200 * 2 ** this.failures));
    this.failures++;
  }

  private request(): object {
    return {
      key: toBase64(this.of.start),
      ...(this.of.end === '' ? {} : { range_end: toBase64(this.of.end) }),
      ...(this.next > 0n ? { start_revision: String(this.next) } : {}),
      filters: this.filters,
      prev_kv: true,
      progress_notify: true,
    };
  }

  private take({ result, error }: { result?: WatchResponse; error?: { message: string; code: number } }): void {
    this.awaitsResponse = false;
    if (error?.code === unavailable) {
      // The server stops, or has lost the others.
      this.goOnLater();
    } else if (error || !result) {
      this.end(noted(new ApiError(error?.message ?? 'The server sent an empty response.', error?.code ?? 2), this.token));
    } else if (result.canceled && result.compact_revision && result.compact_revision !== '0') {
      this.next = BigInt(result.compact_revision);
      this.follower.onCompacted(result.compact_revision);
      this.connect();
    } else if (result.canceled) {
      this.end(noted(new ApiError(result.cancel_reason ?? 'The server canceled the watch.', 7), this.token));
    } else {
      if (result.created) {
        this.failures = 0;
        this.follower.onFollowing();
        // Whatever comes later is not to be missed, also if nothing has come until the connection is lost.
        this.next = this.next > 0n ? this.next : BigInt(result.header.revision) + 1n;
      }
      const events = result.events ?? [];
      if (events.length > 0) {
        this.follower.onChanges(
          events.map(({ type, kv, prev_kv }) => ({
            key: fromBase64(kv.key),
            isDelete: type === 'DELETE',
            revision: kv.mod_revision ?? '0',
            after: type === 'DELETE' ? null : keyValueOf(kv),
            before: prev_kv ? keyValueOf(prev_kv) : null,
          })),
        );
        const last = BigInt(events.at(-1)!.kv.mod_revision ?? '0');
        this.next = last + 1n > this.next ? last + 1n : this.next;
      } else if (!result.created && BigInt(result.header.revision) + 1n > this.next) {
        // A sign of progress: everything up to here has come.
        this.next = BigInt(result.header.revision) + 1n;
      }
      if (!result.created) {
        this.follower.onProgress?.(String(this.next - 1n));
      }
    }
  }

  private end(error: Error): void {
    this.drop();
    this.follower.onError(error);
  }
}
