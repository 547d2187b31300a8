import { fromText, show, toText, type Bytes } from '../api/bytes';
import type { Span } from '../api/spans';
import { membersOf, pairsOf } from './reading';
import { withDashes } from './scalars';

const maxRecords = 2000;

/** The TypeRecord of Granary.Orleans. */
export interface TypeRecord {
  Kind: string;
  Members?: { Name: string; Type: string; StoredName?: string }[];
  Item?: string;
  Key?: string;
  Values?: Record<string, number>;
}

/** A type as one version of a grain class has recorded it, with all the types that it contains. */
export interface RecordedType {
  key: string;
  all: Record<string, TypeRecord | undefined>;
}

interface ClassRecord {
  GrainType?: string;
  KeyKind?: string;
  Items?: Record<string, string>;
  ItemTypes?: RecordedType['all'];
}

/** What the silos have recorded of their grain classes. It is empty for a user who may not read that. */
export interface Model {
  /** By grain type: integer, guid or string. */
  keyKinds: Map<Bytes, string>;
  /** The types that handlers take, by the names that Orleans writes. */
  items: Map<string, RecordedType>;
}

export async function modelOf(service: Bytes, readable: Span[], signal: AbortSignal): Promise<Model> {
  const records = await pairsOf(`${service}model/classes/`, readable, maxRecords, signal);
  const model: Model = { keyKinds: new Map(), items: new Map() };

  // A later version replaces an earlier one.
  for (const { value } of records.toSorted((one, other) => Number(one.createRevision) - Number(other.createRevision))) {
    const record: ClassRecord = membersOf(value);
    model.keyKinds.set(fromText(String(record.GrainType)), record.KeyKind ?? 'string');
    for (const [name, key] of Object.entries(record.Items ?? {})) {
      model.items.set(name, { key, all: record.ItemTypes ?? {} });
    }
  }
  return model;
}

export const itemTypeOf = (model: Model, name: Bytes): RecordedType | undefined => model.items.get(toText(name) ?? '');

/** A generic class is recorded without its arguments. */
export const keyKindOf = (model: Model, type: Bytes): string | undefined => model.keyKinds.get(type.replace(/\[.*/s, ''));

/** A grain's key as the application writes it. Its ID has an integer in hexadecimal, and a GUID without dashes. */
export function grainKeyOf(model: Model, type: Bytes, key: Bytes): string {
  switch (keyKindOf(model, type)) {
    case 'integer':
      return show(key.replace(/^[0-9A-F]{1,16}(?=\+|$)/, (digits) => String(BigInt.asIntN(64, BigInt(`0x${digits}`)))));
    case 'guid':
      return show(key.replace(/^[^+]*/, withDashes));
    default:
      return show(key);
  }
}

/** A grain's ID, which is TYPE/KEY, for display. */
export function grainNameOf(model: Model, grain: Bytes): string {
  const split = grain.indexOf('/');
  const type = grain.slice(0, split);
  return split < 0 ? show(grain) : `${show(type)}/${grainKeyOf(model, type, grain.slice(split + 1))}`;
}
