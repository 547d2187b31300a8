import { fromText, toText, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { addressOf } from '../application/states';
import { compacted, indented, parseExactly, syntaxErrorOf } from './json';
import { bytesOf, writtenOf, type Written } from './ValueField';

/** What the editor starts with. A grain's state is stored on one line, so it is indented here. */
export function editedOf({ key, value }: KeyValue): Written {
  const json = addressOf(key) ? parseExactly(toText(value) ?? '') : undefined;
  return writtenOf(json ? fromText(indented(json)) : value);
}

/** What the editor saves. A state keeps its last line break, which tells the serializer who has written it. */
export function storedOf(written: Written, { key, value }: KeyValue): Bytes {
  if (!addressOf(key) || written.isHex || syntaxErrorOf(written.text) !== null) {
    return bytesOf(written);
  }
  return fromText(compacted(written.text)) + (value.endsWith('\n') ? '\n' : '');
}
