import { show, toHex, toText, type Bytes } from '../api/bytes';
import { signed, type Field } from './wire';

const maxTexts = 6;
const maxTextLength = 80;
const guidBytes = 16;
const shortGuidLength = 8;

// The numbers of Orleans' well-known types.
const int32 = 1;
const text = 2;
const int64 = 5;

/** An item in one line. Its type, its texts and its GUIDs usually identify it. */
export function summaryOf(item: Field): string {
  if (item.kind !== 'object') {
    return item.kind === 'bytes' && isText(item.bytes) ? quoted(item.bytes) : scalarOf(item);
  }
  const values = bytesIn(item);
  const guids = values.filter(isGuid).map((guid) => `${guidOf(guid).slice(0, shortGuidLength)}…`);
  const texts = [...values.filter(isText).map(quoted), ...guids];
  const shown = [...texts.slice(0, maxTexts), ...(texts.length > maxTexts ? ['…'] : [])];
  return shown.length === 0 ? typeOf(item) : `${typeOf(item)} (${shown.join(', ')})`;
}

/** All fields of an item, by their IDs. Only its class has their names. */
export function contentOf(field: Field, indent = ''): string {
  if (field.kind !== 'object') {
    return scalarOf(field);
  }
  const inner = `${indent}  `;
  const lines = field.fields.map((member) => `${inner}${member.id}: ${contentOf(member, inner)}\n`);
  return `${typeof field.type === 'string' ? `${typeOf(field)} ` : ''}{\n${lines.join('')}${indent}}`;
}

// The format records the type of a number only where the class does not imply it.
function scalarOf(field: Field): string {
  const { kind, type, number, bytes } = field;
  if (kind === 'reference') {
    return number === 0n ? 'null' : '(an earlier value again)';
  }
  if (kind === 'bytes') {
    return type !== text && isGuid(bytes) ? guidOf(bytes) : `“${toText(bytes) ?? show(bytes)}”`;
  }
  if (type === int32 || type === int64 || number === 0n) {
    return String(signed(field, type === int32 ? 32 : 64));
  }
  return kind === 'varint' ? `${signed(field, 64)} (unsigned ${number})` : `${signed(field, 64)} (floating-point ${floatOf(number)})`;
}

function floatOf(bits: bigint): number {
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, bits);
  return bits >> 32n === 0n ? view.getFloat32(4) : view.getFloat64(0);
}

// The first three groups are little-endian.
function guidOf(bytes: Bytes): string {
  const reversed = (start: number, end: number): Bytes => bytes.slice(start, end).split('').toReversed().join('');
  return [reversed(0, 4), reversed(4, 6), reversed(6, 8), bytes.slice(8, 10), bytes.slice(10)].map(toHex).join('-');
}

const typeOf = ({ type }: Field): string =>
  typeof type === 'string' ? show(type.replace(/,[^\]]*$/, '').replace(/^\("(.*)"\)$/, '$1')) : 'value';

const isText = (bytes: Bytes): boolean => /^\P{Cc}+$/u.test(toText(bytes) ?? '');

const isGuid = (bytes: Bytes): boolean => bytes.length === guidBytes && !isText(bytes);

const bytesIn = (field: Field): Bytes[] => (field.kind === 'bytes' ? [field.bytes] : field.fields.flatMap(bytesIn));

const quoted = (bytes: Bytes): string => `“${show(bytes.slice(0, maxTextLength))}${bytes.length > maxTextLength ? '…' : ''}”`;
