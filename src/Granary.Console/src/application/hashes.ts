import { toArray, type Bytes } from '../api/bytes';

const [prime1, prime2, prime3, prime4, prime5] = [2_654_435_761, 2_246_822_519, 3_266_489_917, 668_265_263, 374_761_393];

/** The uniform hash code of a GrainId that is written as TYPE/KEY, in eight hex digits. */
export function grainHashOf(grain: Bytes): string {
  const split = grain.indexOf('/');
  const hash = Math.imul(stableHashOf(grain.slice(0, split)), 31) + stableHashOf(grain.slice(split + 1));
  return (hash >>> 0).toString(16).padStart(8, '0');
}

// Orleans' StableHash is xxHash32 with its bytes reversed.
function stableHashOf(bytes: Bytes): number {
  const view = new DataView(new ArrayBuffer(4));
  view.setInt32(0, xxHash32(bytes));
  return view.getInt32(0, true);
}

const rotated = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

function xxHash32(bytes: Bytes): number {
  const view = new DataView(toArray(bytes).buffer);
  const wordAt = (offset: number): number => view.getInt32(offset, true);
  let at = 0;
  let lanes = [prime1 + prime2, prime2, 0, -prime1];
  for (; at + 16 <= bytes.length; at += 16) {
    const start = at;
    lanes = lanes.map((lane, index) => Math.imul(rotated(lane + Math.imul(wordAt(start + 4 * index), prime2), 13), prime1));
  }
  let hash = bytes.length + (at === 0 ? prime5 : [1, 7, 12, 18].reduce((sum, bits, index) => sum + rotated(lanes[index]!, bits), 0));
  for (; at + 4 <= bytes.length; at += 4) {
    hash = Math.imul(rotated(hash + Math.imul(wordAt(at), prime3), 17), prime4);
  }
  for (; at < bytes.length; at++) {
    hash = Math.imul(rotated(hash + Math.imul(view.getUint8(at), prime5), 11), prime1);
  }
  hash = Math.imul(hash ^ (hash >>> 15), prime2);
  hash = Math.imul(hash ^ (hash >>> 13), prime3);
  return hash ^ (hash >>> 16);
}
