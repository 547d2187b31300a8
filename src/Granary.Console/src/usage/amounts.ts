// The maximums of limits as people write them. They are 64-bit numbers, and an empty field is no maximum.

const prefixes = 'KMGTP';
const maxInt64 = 2n ** 63n - 1n;

/** Parses a count such as 50000 or 50,000. */
export function parseCount(text: string): string {
  const digits = withoutGrouping(text);
  if (!/^\d*$/.test(digits)) {
    throw new Error(`"${text}" is not a whole number. Write it like 50000 or 50,000.`);
  }
  return digits === '' ? '0' : inRange(text, BigInt(digits));
}

/** Parses a size such as 1048576, 100MB or 1.5 GiB. */
export function parseSize(text: string): string {
  if (text.trim() === '') {
    return '0';
  }
  const [, whole, fraction = '', prefix, binary] = /^(\d+)(?:\.(\d+))?\s*(?:([KMGTP])(i)?)?B?$/i.exec(withoutGrouping(text)) ?? [];
  if (whole === undefined || (fraction !== '' && prefix === undefined)) {
    throw new Error(`"${text}" is not a size. Write it like 1048576, 100MB or 1.5GiB.`);
  }
  if (prefix !== undefined && /^[1-9]\d{0,2}[.,]\d{3}\D+$/.test(text.trim())) {
    throw new Error(`"${text}" is ambiguous: the separator could mark decimals or thousands. Write it like 1.5GB or 1500MB.`);
  }
  const unit = (binary ? 1024n : 1000n) ** BigInt(prefix === undefined ? 0 : prefixes.indexOf(prefix.toUpperCase()) + 1);
  return inRange(text, (BigInt(whole + fraction) * unit) / 10n ** BigInt(fraction.length));
}

/** Writes a size in the largest unit that needs no rounding, so that saving it again does not change it. */
export function exactSize(size: string): string {
  for (let power = prefixes.length; power > 0; power--) {
    for (const [base, suffix] of [[1024n, 'iB'], [1000n, 'B']] as const) {
      const unit = base ** BigInt(power);
      if (BigInt(size) % unit === 0n) {
        return `${BigInt(size) / unit}${prefixes.charAt(power - 1)}${suffix}`;
      }
    }
  }
  return size;
}

const withoutGrouping = (text: string): string =>
  text.trim().replace(/^[1-9]\d{0,2}([,_\s]\d{3})+(?!\d)/, (digits) => digits.replace(/\D/g, ''));

function inRange(text: string, value: bigint): string {
  if (value === 0n || value > maxInt64) {
    throw new Error(`"${text}" is too ${value === 0n ? 'small' : 'large'}. For no maximum, leave the field empty.`);
  }
  return value.toString();
}
