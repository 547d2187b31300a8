import { show, toText, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { contentOf } from './content';
import { valuesOf } from './reading';
import { decode, elementsOf, fieldOf, signed, type Field } from './wire';

const ticksAt1970 = 621_355_968_000_000_000n;

/** A queue's entry or a dead letter: the StoredEntry of Granary.Orleans. */
export interface Entry {
  stored: KeyValue;
  /** Null if the value is not an entry. */
  stream: { name: string; hash: number } | null;
  itemCount: number;
  items: Field[];
  failedAt: number;
  dueAt: number;
  error: string | null;
}

export const entriesOf = async (keys: Bytes[], signal: AbortSignal): Promise<Entry[]> => (await valuesOf(keys, signal)).map(entryOf);

/** Matches the letters that have a text in their stream, their items or their exception, in any case. An empty text needs no filter. */
export function letterFilter(search: string): ((stored: KeyValue) => boolean) | undefined {
  const wanted = search.toLowerCase();
  const matches = (stored: KeyValue): boolean => {
    const { stream, items, error } = entryOf(stored);
    return [stream?.name, error, ...items.map((item) => contentOf(item))].some((text) => text?.toLowerCase().includes(wanted));
  };
  return search === '' ? undefined : matches;
}

function entryOf(stored: KeyValue): Entry {
  const entry = decode(stored.value);
  const messages = elementsOf(fieldOf(entry, 1));
  const items = messages.flatMap((message) => elementsOf(decode(fieldOf(message, 1)?.bytes ?? '')));
  const counts = messages.flatMap((message) => fieldOf(message, 0) ?? []);
  const error = fieldOf(entry, 4);
  return {
    stored,
    stream: streamOf(fieldOf(entry, 0)),
    itemCount: counts.reduce((sum, count) => sum + Number(signed(count, 32)), 0),
    items,
    failedAt: millisecondsOf(fieldOf(entry, 3)),
    dueAt: millisecondsOf(fieldOf(entry, 5)),
    error: error?.kind === 'bytes' ? (toText(error.bytes) ?? show(error.bytes)) : null,
  };
}

// A DateTimeOffset has the ticks of its local time, whose two highest bits are flags, and then the ticks of its offset.
function millisecondsOf(time: Field | undefined): number {
  const [local, offset] = [fieldOf(time, 0), fieldOf(time, 1)];
  if (!local) {
    return NaN;
  }
  return Number((BigInt.asUintN(62, local.number) - (offset ? signed(offset, 64) : 0n) - ticksAt1970) / 10_000n);
}

/** The time at which the producer wrote an entry, or NaN. The last part of its key starts with a version 7 GUID. */
export const publishedAt = (key: Bytes): number => parseInt(/\/([0-9a-f]{12})[0-9a-f]{20}[^/]*$/.exec(key)?.[1] ?? '', 16);

// A StreamId has its namespace and its key in one array, the length of the namespace, and a hash.
function streamOf(id: Field | undefined): Entry['stream'] {
  const [full, length, hash] = [fieldOf(id, 0), fieldOf(id, 1), fieldOf(id, 2)];
  if (!full || !length || !hash) {
    return null;
  }
  const split = Number(length.number);
  return { name: show(`${full.bytes.slice(0, split)}/${full.bytes.slice(split)}`), hash: Number(BigInt.asUintN(32, signed(hash, 32))) };
}
