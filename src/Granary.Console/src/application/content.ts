import { show, toHex, toText, type Bytes } from '../api/bytes';
import { itemTypeOf, type Model, type RecordedType, type TypeRecord } from './model';
import { scalarOf, wellKnownTypes } from './scalars';
import { signed, type Field } from './wire';

const maxTexts = 6;
const maxTextLength = 80;
const shortGuidLength = 8;

/** An item or one of its members. The members of a list have no names. */
export type Content = string | { type: string; brackets: '{}' | '[]'; members: (readonly [name: string, value: Content])[] };

/** Reads a field with the names and types that the silos have recorded. Without a record, it shows IDs and raw values. */
export function contentOf(field: Field, model: Model, declared?: RecordedType): Content {
  if (field.kind === 'reference') {
    return field.number === 0n ? 'null' : '(an earlier value again)';
  }
  const type = typeOf(field, model, declared);
  const record = type?.all[type.key];
  const inner = (part: Field, key: string | undefined): Content => contentOf(part, model, type && key ? { ...type, key } : undefined);
  if (record?.Kind === 'nullable') {
    return inner({ ...field, type: null }, record.Item);
  }
  if (record?.Kind === 'enum') {
    return enumOf(signed(field), record);
  }
  const scalar = scalarOf(/^System\.(\w+)(,|$)/.exec(type?.key ?? '')?.[1] ?? '', field);
  if (scalar !== null || field.kind !== 'object') {
    return scalar ?? rawOf(field);
  }

  // A collection has its number of elements before them.
  const elements = field.fields.slice(field.fields.findIndex(({ kind }) => kind === 'varint') + 1);
  const isCounted = field.fields.length === 0 || elements.length < field.fields.length;
  if (record?.Kind === 'list' && isCounted) {
    return { type: '', brackets: '[]', members: elements.map((element) => ['', inner(element, record.Item)]) };
  }
  if (record?.Kind === 'map' && isCounted) {
    const pairs = elements.flatMap((value, index) => (index % 2 === 1 ? [[elements[index - 1]!, value] as const] : []));
    return { type: '', brackets: '{}', members: pairs.map(([key, value]) => [textOf(inner(key, record.Key)), inner(value, record.Item)]) };
  }
  const storedNameOf = namingOf(field, record);
  const members = field.fields.map((part) => {
    const member = record?.Members?.find(({ StoredName }) => StoredName === storedNameOf(part));
    return [member?.Name ?? String(part.id), inner(part, member?.Type)] as const;
  });
  return { type: typeof field.type === 'string' ? shortNameOf(field.type) : '', brackets: '{}', members };
}

/** All members, one on each line. */
export function textOf(content: Content, indent = ''): string {
  if (typeof content === 'string') {
    return content;
  }
  const { type, brackets, members } = content;
  const lines = members.map(([name, value]) => `\n${indent}  ${name && `${name}: `}${textOf(value, `${indent}  `)}`);
  return `${type && `${type} `}${brackets[0]}${lines.join('')}${lines.length > 0 ? `\n${indent}` : ''}${brackets[1]}`;
}

/** An item in one line. Its type, its texts and its GUIDs usually identify it. */
export function summaryOf(content: Content): string {
  if (typeof content === 'string') {
    return shortened(content);
  }
  const values = scalarsIn(content);
  const guids = values.filter((value) => /^\w{8}(-\w{4}){3}-\w{12}$/.test(value)).map((guid) => `${guid.slice(0, shortGuidLength)}…`);
  const texts = [...values.filter((value) => value.startsWith('“')).map(shortened), ...guids];
  const shown = [...texts.slice(0, maxTexts), ...(texts.length > maxTexts ? ['…'] : [])];
  return (content.type || 'value') + (shown.length === 0 ? '' : ` (${shown.join(', ')})`);
}

/** What a search looks at: an item's type and its values, without the names and the placeholders that many items share. */
export const searchedIn = (content: Content): string[] => [
  typeof content === 'string' ? '' : content.type,
  ...scalarsIn(content).filter((value) => value !== 'null' && !value.startsWith('(')),
];

// A field names its type only if that is not the declared one.
function typeOf({ type }: Field, model: Model, declared: RecordedType | undefined): RecordedType | undefined {
  const kind = declared?.all[declared.key]?.Kind;
  if (type === null || kind === 'enum' || kind === 'nullable') {
    return declared;
  }
  if (typeof type === 'number') {
    return { key: `System.${wellKnownTypes[type] ?? ''}`, all: {} };
  }
  return itemTypeOf(model, type) ?? (kind === 'object' ? undefined : declared) ?? { key: type, all: {} };
}

// A member is stored as DEPTH.ID, or DEPTH.pID if it is a record's parameter. The base class comes first, and a record has two sections.
function namingOf({ fields, sections }: Field, record: TypeRecord | undefined): (part: Field) => string {
  const names = record?.Members?.map(({ StoredName }) => StoredName ?? '') ?? [];
  const levels = Math.max(0, ...names.map((name) => parseInt(name, 10))) + 1;
  const hasParameters = names.some((name) => name.includes('p'));
  const isRecord = sections % 2 === 0 && sections >= 2 * levels && (hasParameters || fields.every(({ section }) => section % 2 === 1));
  return ({ section, id }) =>
    isRecord ? `${(sections - 1 - section) >> 1}.${section % 2 === 0 ? 'p' : ''}${id}` : `${sections - 1 - section}.${id}`;
}

const enumOf = (number: bigint, { Values }: TypeRecord): string =>
  Object.entries(Values ?? {}).find(([, value]) => String(value) === String(number))?.[0] ?? String(number);

function rawOf({ kind, number, bytes }: Field): string {
  if (kind !== 'bytes') {
    return `(raw ${number})`;
  }
  return /^\P{Cc}*$/u.test(toText(bytes) ?? '\0') ? `“${toText(bytes)}”` : `0x${toHex(bytes)}`;
}

const shortNameOf = (type: Bytes): string => show(type.replace(/,[^\]]*$/, '').replace(/^\("(.*)"\)$/, '$1'));

const scalarsIn = (content: Content): string[] =>
  typeof content === 'string' ? [content] : content.members.flatMap(([, value]) => scalarsIn(value));

const shortened = (text: string): string => (text.length > maxTextLength ? `${text.slice(0, maxTextLength)}…”` : text);
