import { fromHex, fromText, toHex, toText, type Bytes } from '../api/bytes';

// A browser takes many seconds to wrap a long text.
const maxWrapped = 100_000;

/** A value as it stands in a text field. */
export interface Written {
  text: string;
  isHex: boolean;
  /** Whether each line break of the text stands for CRLF. */
  hasCrlf?: boolean;
}

// Each line of digits has 32 bytes.
const hexOf = (value: Bytes): Written => ({ text: toHex(value).replace(/.{64}/g, '$&\n'), isHex: true });

export function writtenOf(value: Bytes): Written {
  const text = toText(value);
  const hasCrlf = text !== null && text.includes('\r\n');
  // A text field turns every line break into LF. Mixed line breaks could not be restored, so they are edited in hex.
  return text === null || text.includes('\0') || /\r(?!\n)/.test(text) || (hasCrlf && /(?<!\r)\n/.test(text))
    ? hexOf(value)
    : { text: text.replaceAll('\r\n', '\n'), isHex: false, hasCrlf };
}

export function bytesOf({ text, isHex, hasCrlf }: Written): Bytes {
  const bytes = isHex ? fromHex(text) : fromText(hasCrlf ? text.replaceAll('\n', '\r\n') : text);
  if (bytes === null) {
    throw new Error('The value must consist of pairs of hex digits.');
  }
  return bytes;
}

interface ValueFieldProps {
  written: Written;
  /** For a dialog that closes when its request ends, and would drop what is typed until then. */
  isLocked?: boolean;
  onChange: (written: Written) => void;
}

/** Edits a value as text or in hex. It switches to text only if that keeps every byte. */
export function ValueField({ written, isLocked = false, onChange }: ValueFieldProps) {
  const decoded = written.isHex ? fromHex(written.text) : null;
  const asText = decoded === null ? null : writtenOf(decoded);
  return (
    <>
      <label class="field">
        <span>{written.isHex ? 'Value (hex)' : written.hasCrlf ? 'Value (line breaks are saved as CRLF)' : 'Value'}</span>
        <textarea
          rows={12}
          wrap={written.text.length > maxWrapped ? 'off' : 'soft'}
          readOnly={isLocked}
          spellcheck={false}
          dir="auto"
          class={written.isHex ? 'hex' : ''}
          value={written.text}
          onInput={(event) => onChange({ ...written, text: event.currentTarget.value })}
        />
      </label>
      <label class="check">
        <input
          type="checkbox"
          checked={written.isHex}
          disabled={written.isHex && asText?.isHex !== false}
          onChange={() => onChange(asText ?? hexOf(bytesOf(written)))}
        />
        <span>Edit in hex</span>
      </label>
    </>
  );
}
