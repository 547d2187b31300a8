import { show, toText, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { valuesOf } from './reading';
import { decode, elementsOf, fieldOf, signed, type Field } from './wire';

const maxItems = 5;
const maxTexts = 6;
const maxTextLength = 80;
const ticksAt1970 = 621_355_968_000_000_000n;

// The numbers of Orleans' well-known types.
const int32 = 1;
const text = 2;
const int64 = 5;

/** A queue's entry or a dead letter: the StoredEntry of Granary.Orleans. */
export interface Entry {
  stored: KeyValue;
  /** Null if the value is not an entry. */
  stream: { name: string; hash: number } | null;
  itemCount: number;
  /** Describes the first items. */
  items: string[];
  failedAt: number;
  dueAt: number;
  error: string | null;
}

export const entriesOf = async (keys: Bytes[], signal: AbortSignal): Promise<Entry[]> => (await valuesOf(keys, signal)).map(entryOf);

function entryOf(stored: KeyValue): Entry {
  const entry = decode(stored.value);
  const messages = elementsOf(fieldOf(entry, 1));
  const items = messages.slice(0, maxItems).flatMap((message) => elementsOf(decode(fieldOf(message, 1)?.bytes ?? '')));
  const counts = messages.flatMap((message) => fieldOf(message, 0) ?? []);
  const error = fieldOf(entry, 4);
  return {
    stored,
    stream: streamOf(fieldOf(entry, 0)),
    itemCount: counts.reduce((sum, count) => sum + Number(signed(count, 32)), 0),
    items: items.slice(0, maxItems).map(describe),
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

// Without an item's class, the meaning of its numbers is unknown. Its type and its texts usually identify it.
function describe(item: Field): string {
  if (item.type === text && item.kind === 'bytes') {
    return quoted(item.bytes);
  }
  if ((item.type === int32 || item.type === int64) && item.kind !== 'reference') {
    return String(signed(item, item.type === int32 ? 32 : 64));
  }
  const type = typeof item.type === 'string' ? show(item.type.replace(/,[^\]]*$/, '').replace(/^\("(.*)"\)$/, '$1')) : 'value';
  const texts = textsIn(item);
  const shown = [...texts.slice(0, maxTexts).map(quoted), ...(texts.length > maxTexts ? ['…'] : [])];
  return shown.length === 0 ? type : `${type} (${shown.join(', ')})`;
}

const isText = (bytes: Bytes): boolean => /^\P{Cc}+$/u.test(toText(bytes) ?? '');

const textsIn = (field: Field): Bytes[] => (field.kind === 'bytes' ? [field.bytes].filter(isText) : field.fields.flatMap(textsIn));

const quoted = (bytes: Bytes): string => `“${show(bytes.slice(0, maxTextLength))}${bytes.length > maxTextLength ? '…' : ''}”`;
