import type { Bytes } from '../api/bytes';

/** A value in the binary format of Orleans' serializer. Its fields have numbers, and it names its type only if that is not implied. */
export interface Field {
  id: number;
  /** A name, or the number of a type that Orleans knows; null if it is implied. */
  type: Bytes | number | null;
  kind: 'varint' | 'fixed' | 'bytes' | 'object' | 'reference';
  /** The IDs start again in each section of an object: after the fields of a base class, and after a record's parameters. */
  section: number;
  number: bigint;
  /** The width of a fixed number. */
  bits: number;
  bytes: Bytes;
  fields: Field[];
  sections: number;
}

const maxDepth = 64;
const endOfObject = 0xe0;
const endOfBaseFields = 0xe8;

/** Returns null for a value in another format. */
export function decode(value: Bytes): Field | null {
  try {
    const reader = new Reader(value);
    return reader.field(reader.byte(), 0, 0);
  } catch (error) {
    if (error instanceof RangeError) {
      return null;
    }
    throw error;
  }
}

export const fieldOf = (object: Field | null | undefined, id: number): Field | undefined => object?.fields.find((one) => one.id === id);

/** An array's first field is its length. */
export const elementsOf = (array: Field | null | undefined): Field[] => array?.fields.filter(({ id }) => id === 1) ?? [];

/** The value of a field of a signed type. */
export const signed = ({ kind, number, bits }: Field): bigint =>
  kind === 'varint' ? (number >> 1n) ^ -(number & 1n) : BigInt.asIntN(bits, number);

class Reader {
  private at = 0;
  private readonly types: Bytes[] = [];

  // A reference is the position of an earlier field, counted from 1. Only those of texts and bytes are resolved.
  private position = 0;
  private readonly targets = new Map<bigint, Bytes>();

  constructor(private readonly value: Bytes) {}

  byte(): number {
    return this.take(1).charCodeAt(0);
  }

  // A tag has three bits for the kind, two for the form of the type, and three for the distance from the previous field's number.
  field(tag: number, previousId: number, depth: number): Field {
    const id = previousId + ((tag & 7) === 7 ? Number(this.varint()) : tag & 7);
    const type = this.type((tag >> 3) & 3);
    const field: Field = { id, type, kind: 'object', section: 0, number: 0n, bits: 0, bytes: '', fields: [], sections: 0 };
    this.position++;
    switch (tag >> 5) {
      case 0:
        return { ...field, kind: 'varint', number: this.varint() };
      case 1:
        return { ...field, ...this.fields(depth + 1) };
      case 2:
        field.bytes = this.take(Number(this.varint()));
        this.targets.set(BigInt(this.position), field.bytes);
        return { ...field, kind: 'bytes' };
      case 3:
        return { ...field, kind: 'fixed', number: this.littleEndian(4), bits: 32 };
      case 4:
        return { ...field, kind: 'fixed', number: this.littleEndian(8), bits: 64 };
      case 6: {
        const number = this.varint();
        const bytes = this.targets.get(number);
        return bytes === undefined ? { ...field, kind: 'reference', number } : { ...field, kind: 'bytes', bytes };
      }
      default:
        throw new RangeError('The tag is not that of a field.');
    }
  }

  private fields(depth: number): Pick<Field, 'fields' | 'sections'> {
    if (depth > maxDepth) {
      throw new RangeError('The value is nested too deeply.');
    }
    const fields: Field[] = [];
    let id = 0;
    let section = 0;
    for (let tag = this.byte(); tag !== endOfObject; tag = this.byte()) {
      if (tag === endOfBaseFields) {
        id = 0;
        section++;
      } else {
        const field = this.field(tag, id, depth);
        fields.push({ ...field, section });
        id = field.id;
      }
    }
    return { fields, sections: section + 1 };
  }

  private type(form: number): Bytes | number | null {
    switch (form) {
      case 1:
        return Number(this.varint());
      case 2: {
        // A version and a hash come before the name.
        this.take(5);
        const name = this.take(Number(this.varint()));
        this.types.push(name);
        return name;
      }
      case 3:
        return this.types[Number(this.varint()) - 1] ?? null;
      default:
        return null;
    }
  }

  // The position of the lowest set bit is the number of bytes, and the bits above it are the value.
  private varint(): bigint {
    const start = this.value.charCodeAt(this.at) | (this.value.charCodeAt(this.at + 1) << 8) | 0x200;
    const length = 32 - Math.clz32(start & -start);
    return this.littleEndian(length) >> BigInt(length);
  }

  private littleEndian(length: number): bigint {
    const bytes = this.take(length);
    let number = 0n;
    for (let at = length - 1; at >= 0; at--) {
      number = (number << 8n) | BigInt(bytes.charCodeAt(at));
    }
    return number;
  }

  private take(length: number): Bytes {
    if (this.at + length > this.value.length) {
      throw new RangeError('The value ends within a field.');
    }
    this.at += length;
    return this.value.slice(this.at - length, this.at);
  }
}
