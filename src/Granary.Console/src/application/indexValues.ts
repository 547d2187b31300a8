import { fromText, show, type Bytes } from '../api/bytes';
import type { Definition } from './definitions';
import { spanOf, ticksOf, withDashes } from './scalars';

// These repeat IndexValues of Granary.Orleans. A value has parts, each of which starts with a letter for its kind.
const separator = ' ';
export const terminator = '!';
const exponentOffset = 500;
const specialNumbers: Record<string, string> = { na: '-Infinity', nc: '0', ne: 'Infinity', nf: 'NaN' };

const hints: Record<string, string> = {
  s: 'Text starts with',
  i: 'Grain ID starts with',
  b: 'true or false',
  g: 'GUID',
  d: 'Time in UTC or with a zone, as 2030-01-31T12',
  t: 'Time or duration, as 01:30:00',
  x: 'Hex digits',
  n: 'Number',
};

/** How an index encodes its values. */
export type Encoding = Pick<Definition, 'kinds' | 'ignoresCase' | 'enums'>;

/** What a user enters for a part. */
export const hintOf = ({ kinds, enums }: Encoding, part: number): string =>
  enums[part]?.map(([name]) => name).join(' or ') || (hints[kinds.charAt(part)] ?? 'Value');

/**
 * What the entries start with whose first parts are these. Only the last one may be incomplete, and a number never is.
 * Returns null if a part is not of its kind.
 */
export function encode({ kinds, ignoresCase, enums }: Encoding, entered: string[]): Bytes | null {
  const parts = entered.map((text, index) => {
    const kind = kinds[index] ?? 's';
    return partOf(kind, numberOfNames(enums[index] ?? [], text) ?? (ignoresCase && kind === 's' ? folded(text) : text));
  });
  if (parts.includes(null)) {
    return null;
  }
  const isExact = parts.length > 0 && 'nt'.includes(kinds[parts.length - 1] ?? 's');
  return parts.join(separator) + (isExact ? (parts.length < kinds.length ? separator : terminator) : '');
}

/** The letter of each part of an entry's value. */
export const kindsOf = (value: Bytes): string => value.split(separator).map((part) => part.charAt(0)).join('');

/** An entry's value, for display. */
export function decode({ enums }: Encoding, value: Bytes): string {
  const texts = value.split(separator).map(textOf);
  return texts.map((text, index) => enums[index]?.find(([, number]) => number === text)?.[0] ?? text).join(', ');
}

// Flags are separated by commas, as .NET prints them.
function numberOfNames(names: Encoding['enums'][number], text: string): string | null {
  const numbers = text.split(/[,|]/).map((one) => names.find(([name]) => name.toLowerCase() === one.trim().toLowerCase())?.[1]);
  return numbers.every((number) => number !== undefined) ? String(numbers.reduce((all, one) => all | BigInt(one), 0n)) : null;
}

// The invariant culture of .NET maps each character by itself, and leaves the dotless i and those that would become several.
const mapped = (from: string, to: string): string => (to.length === from.length && from !== 'ı' ? to : from);

const folded = (text: string): string => text.replace(/./gsu, (one) => mapped(one, mapped(one, one.toUpperCase()).toLowerCase()));

// An entry has a time in UTC, without a zone. The result is as precise as the text.
function utcOf(text: string): string | null {
  const match = /^(\d{4}-\d\d-\d\d)[t ](\d\d(?::\d\d){0,2})(\.\d*)?\s*(z|[+-]\d\d:\d\d)$/i.exec(text);
  if (!match) {
    return /^[\d-]*([t ][\d:.]*)?$/i.test(text) ? text.replace(/[t ]/, 'T') : null;
  }
  const [, day, time = '', fraction = '', zone = ''] = match;
  const utc: string | null = new Date(`${day}T${`${time}:00:00`.slice(0, 8)}${zone.toUpperCase()}`).toJSON();
  return utc && utc.slice(0, 11 + time.length) + fraction;
}

function partOf(kind: string, text: string): Bytes | null {
  switch (kind) {
    case 'n':
      return numberPartOf(text.trim());
    case 't':
      return numberPartOf(String(ticksOf(text.trim())))?.replace(/^/, 't') ?? null;
    case 'd':
      return utcOf(text.trim())?.replace(/^/, 'd') ?? null;
    case 'b':
      return /^true$/i.test(text) ? 'b1' : /^false$/i.test(text) ? 'b0' : null;
    case 'g':
    case 'x':
      return /^[0-9a-f-]*$/i.test(text) ? kind + text.replaceAll('-', '').toLowerCase() : null;
    default:
      return kind + fromText(text).replace(/[^#-\xff]/g, (byte) => `"${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
  }
}

const inverted = (digits: string): string => digits.replace(/\d/g, (digit) => String(9 - Number(digit)));

// On the digits, because a JavaScript number cannot hold every long or decimal.
function numberPartOf(text: string): Bytes | null {
  const match = /^(-?)(\d+)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text);
  if (!match) {
    return Object.keys(specialNumbers).find((part) => specialNumbers[part] === text) ?? null;
  }
  const [, sign, whole = '', fraction = '', power = 0] = match;
  const significant = (whole + fraction).replace(/^0+/, '');
  if (significant === '') {
    return 'nc';
  }
  const exponent = significant.length - fraction.length + Number(power);
  const magnitude = String(exponent + exponentOffset).padStart(3, '0') + significant.replace(/0+$/, '');
  return sign === '' ? `nd${magnitude}` : `nb${inverted(magnitude)}~`;
}

function textOf(part: Bytes): string {
  const rest = part.slice(1);
  switch (part[0]) {
    case '0':
      return 'null';
    case 'n':
      return numberOf(part);
    case 't':
      return /^-?\d+$/.test(numberOf(rest)) ? spanOf(BigInt(numberOf(rest))) : show(part);
    case 'd':
      return show(rest.replace(/\.0*$|(\.\d*?)0+$/, '$1'));
    case 'g':
      return show(withDashes(rest));
    case 'b':
      return String(rest === '1');
    default:
      return show(rest.replace(/"([0-9a-f]{2})/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 16))));
  }
}

function numberOf(part: Bytes): string {
  const isNegative = part.startsWith('nb');
  const magnitude = isNegative ? inverted(part.slice(2, -1)) : part.slice(2);
  if (!/^\d{4,}$/.test(magnitude)) {
    return specialNumbers[part] ?? show(part);
  }
  const exponent = Number(magnitude.slice(0, 3)) - exponentOffset;
  const digits = magnitude.slice(3);
  const whole = exponent > 0 ? digits.slice(0, exponent).padEnd(exponent, '0') : '0';
  const fraction = exponent > 0 ? digits.slice(exponent) : '0'.repeat(-exponent) + digits;
  return `${isNegative ? '-' : ''}${whole}${fraction === '' ? '' : `.${fraction}`}`;
}
