import { fromText, show, toHex, type Bytes } from '../api/bytes';

/** The prefix of all keys of Granary.Orleans. Below it, each ServiceId and each ClusterId has a folder. */
export const root = 'orleans/';

/** Reverses the providers' escaping of a name in a key. */
export const unescaped = (segment: Bytes): Bytes =>
  segment.replace(/%([0-9a-f]{2})/gi, (_, digits: string) => String.fromCharCode(parseInt(digits, 16)));

/** Escapes a name as the providers do. */
export const escaped = (name: Bytes): Bytes => name.replace(/[^\w.~-]/g, (byte) => `%${toHex(byte).toUpperCase()}`);

/** Random digits for a new key. */
export const randomHex = (bytes: number): string => toHex(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(bytes))));

/** The name of a folder, for display. */
export const nameOf = (folder: Bytes): string => show(unescaped(folder.split('/').at(-2) ?? ''));

/** How Orleans may have spelled a grain key: as it is, a GUID without its dashes, or an integer in hexadecimal. */
export function spellingsOf(key: Bytes): Bytes[] {
  const spellings = [key];
  if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(key)) {
    spellings.push(key.replaceAll('-', '').toLowerCase());
  } else if (/^-?\d{1,19}$/.test(key)) {
    spellings.push(fromText(BigInt.asUintN(64, BigInt(key)).toString(16).toUpperCase()));
  }
  return [...new Set(spellings)];
}
