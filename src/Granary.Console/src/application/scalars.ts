import { show, toHex, toText, type Bytes } from '../api/bytes';
import { fieldOf, signed, type Field } from './wire';

const ticksAt1970 = 621_355_968_000_000_000n;
const ticksPerSecond = 10_000_000n;
const ticksPerDay = 86_400n * ticksPerSecond;

/** The types that Orleans writes as a number, by that number. */
export const wellKnownTypes = [
  '', 'Int32', 'String', 'Boolean', 'Int16', 'Int64', 'SByte', 'UInt32', 'UInt16', 'UInt64', 'Byte', 'Single', 'Double', 'Decimal', 'Char',
  'Guid', 'DateTime', 'TimeSpan', 'DateTimeOffset',
];

/** The value of a field whose type is in the namespace System; null for a type or a form that is not known here. */
export function scalarOf(type: string, field: Field): string | null {
  const { kind, number, bytes } = field;
  switch (type) {
    case 'String':
      return `“${toText(bytes) ?? show(bytes)}”`;
    case 'Char':
      return `“${String.fromCharCode(Number(number))}”`;
    case 'Boolean':
      return String(number !== 0n);
    case 'SByte':
    case 'Int16':
    case 'Int32':
    case 'Int64':
      return String(signed(field));
    case 'Byte':
    case 'UInt16':
    case 'UInt32':
    case 'UInt64':
      return String(number);
    case 'Single':
    case 'Double':
      return floatOf(field);
    case 'Decimal':
      return kind === 'bytes' && bytes.length === 16 ? decimalOf(bytes) : null;
    case 'Guid':
      return guidOf(bytes);
    case 'DateTime':
      return dateTimeOf(number);
    case 'DateTimeOffset':
      return Number.isNaN(millisecondsOf(field)) ? null : localTimeOf(field);
    case 'DateOnly':
      return timeOf(number * ticksPerDay).slice(0, 10);
    case 'TimeOnly':
      return timeOf(number).slice(11);
    case 'TimeSpan':
      return spanOf(signed(field));
    default:
      return null;
  }
}

/** The milliseconds since 1970 of a DateTimeOffset, or NaN. */
export const millisecondsOf = (time: Field | undefined): number =>
  time && fieldOf(time, 0) ? Number((utcTicksOf(time) - ticksAt1970) / 10_000n) : NaN;

// The first three groups are little-endian.
export function guidOf(bytes: Bytes): string {
  const groups = [reversed(bytes.slice(0, 4)), reversed(bytes.slice(4, 6)), reversed(bytes.slice(6, 8)), bytes.slice(8, 10)];
  return [...groups, bytes.slice(10)].map(toHex).join('-');
}

/** The usual form of a GUID that is given as 32 digits. Other text is returned unchanged. */
export const withDashes = (digits: string): string => digits.replace(/^(\w{8})(\w{4})(\w{4})(\w{4})(\w{12})$/, '$1-$2-$3-$4-$5');

const reversed = (bytes: Bytes): Bytes => bytes.split('').toReversed().join('');

// It has the ticks of its local time, whose two highest bits are flags, and then the ticks of its offset.
function utcTicksOf(time: Field): bigint {
  const offset = fieldOf(time, 1);
  return BigInt.asUintN(62, fieldOf(time, 0)?.number ?? 0n) - (offset ? signed(offset) : 0n);
}

function localTimeOf(time: Field): string {
  const local = BigInt.asUintN(62, fieldOf(time, 0)?.number ?? 0n);
  const offset = local - utcTicksOf(time);
  return timeOf(local) + (offset === 0n ? 'Z' : `${offset > 0n ? '+' : ''}${spanOf(offset).slice(0, -3)}`);
}

// The two highest bits are its kind. A local time is stored in UTC.
const dateTimeOf = (bits: bigint): string => `${timeOf(BigInt.asUintN(62, bits))}${bits >> 62n === 0n ? '' : 'Z'}`;

function timeOf(ticks: bigint): string {
  const date = new Date(Number(ticks / ticksPerSecond - ticksAt1970 / ticksPerSecond) * 1000);
  const fraction = `.${String(ticks % ticksPerSecond).padStart(7, '0')}`.replace(/\.?0*$/, '');
  return (date.toJSON()?.slice(0, 19) ?? 'invalid') + fraction;
}

export function spanOf(ticks: bigint): string {
  if (ticks < 0n) {
    return `-${spanOf(-ticks)}`;
  }
  return `${ticks >= ticksPerDay ? `${ticks / ticksPerDay}.` : ''}${timeOf(ticks % ticksPerDay).slice(11)}`;
}

/** The ticks of a TimeSpan as `spanOf` writes it, with optional seconds; null for another text. */
export function ticksOf(span: string): bigint | null {
  const match = /^(-?)(?:(\d+)\.)?(\d+):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,7}))?)?$/.exec(span);
  if (!match) {
    return null;
  }
  const [, sign, days = 0, hours = 0, minutes = 0, seconds = 0, fraction = ''] = match;
  const whole = ((BigInt(days) * 24n + BigInt(hours)) * 60n + BigInt(minutes)) * 60n + BigInt(seconds);
  return (whole * ticksPerSecond + BigInt(fraction.padEnd(7, '0'))) * (sign === '' ? 1n : -1n);
}

// Its parts are the scale and the sign, the highest 32 bits, and the lowest 64 bits.
function decimalOf(bytes: Bytes): string {
  const scale = bytes.charCodeAt(2);
  const digits = String(BigInt(`0x${toHex(reversed(bytes.slice(8) + bytes.slice(4, 8)))}`)).padStart(scale + 1, '0');
  const sign = bytes.charCodeAt(3) >= 0x80 ? '-' : '';
  return scale === 0 ? sign + digits : `${sign}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

function floatOf({ number, bits }: Field): string {
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, number);
  if (bits === 64) {
    return String(view.getFloat64(0));
  }

  // The fewest digits that give the same float.
  const single = view.getFloat32(4);
  return String([6, 7, 8, 9].map((digits) => Number(single.toPrecision(digits))).find((one) => Math.fround(one) === single) ?? single);
}
