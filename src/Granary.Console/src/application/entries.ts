import { show, toText, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { contentOf, searchedIn, textOf, type Content } from './content';
import { grainNameOf, type Model } from './model';
import { valuesOf } from './reading';
import { guidOf, millisecondsOf } from './scalars';
import { decode, elementsOf, fieldOf, signed, type Field } from './wire';

/** A queue's entry or a dead letter: the StoredEntry of Granary.Orleans. */
export interface Entry {
  stored: KeyValue;
  /** Null if the value is not an entry. */
  stream: { name: string; hash: number } | null;
  items: Content[];
  failedAt: number;
  dueAt: number;
  error: string | null;
  /** The grain that has failed. A letter of an earlier release has only the ID of its subscription. */
  subscriber: string;
}

export const entriesOf = async (keys: Bytes[], model: Model, signal: AbortSignal): Promise<Entry[]> =>
  (await valuesOf(keys, signal)).map((stored) => entryOf(stored, model));

/**
 * Matches the entries that have a text in their stream, their subscriber or their items, in any case. An empty text needs no filter.
 * A member's name counts only together with its value, as in `Cents: 500`.
 * All exceptions have much in common, so only a word in the first line of one, or of an inner one, counts.
 */
export function entryFilter(search: string, model: Model): ((stored: KeyValue) => boolean) | undefined {
  const wanted = search.toLowerCase();
  const word = new RegExp(`(?<![a-z])${RegExp.escape(wanted)}`);
  const matches = (stored: KeyValue): boolean => {
    const { stream, subscriber, items, error } = entryOf(stored, model);
    const texts = [stream?.name ?? '', subscriber, ...items.flatMap((item) => (wanted.includes(': ') ? textOf(item) : searchedIn(item)))];
    const messages = error?.split('\n').filter((line, index) => index === 0 || line.includes('---> ')) ?? [];
    return texts.some((text) => text.toLowerCase().includes(wanted)) || word.test(messages.join('\n').toLowerCase());
  };
  return search === '' ? undefined : matches;
}

function entryOf(stored: KeyValue, model: Model): Entry {
  const entry = decode(stored.value);
  const [subscription, error, subscriber] = [fieldOf(entry, 2), fieldOf(entry, 4), fieldOf(entry, 6)];
  const subscriptionId = /[^\0]/.test(subscription?.bytes ?? '') ? guidOf(subscription?.bytes ?? '') : '';
  return {
    stored,
    stream: streamOf(fieldOf(entry, 0)),
    items: elementsOf(fieldOf(entry, 1)).flatMap(itemsOf).map((item) => contentOf(item, model)),
    failedAt: millisecondsOf(fieldOf(entry, 3)),
    dueAt: millisecondsOf(fieldOf(entry, 5)),
    error: error?.kind === 'bytes' ? (toText(error.bytes) ?? show(error.bytes)) : null,
    subscriber: subscriber?.kind === 'bytes' ? grainNameOf(model, subscriber.bytes) : subscriptionId,
  };
}

// A handler's letter stands for one item of its message.
function itemsOf(message: Field): Field[] {
  const items = elementsOf(decode(fieldOf(message, 1)?.bytes ?? ''));
  const only = fieldOf(message, 8);
  return only && only.kind !== 'reference' ? items.slice(Number(signed(only))).slice(0, 1) : items;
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
  return { name: show(`${full.bytes.slice(0, split)}/${full.bytes.slice(split)}`), hash: Number(BigInt.asUintN(32, signed(hash))) };
}
