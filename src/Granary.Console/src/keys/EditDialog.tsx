import { useMemo, useState } from 'preact/hooks';
import { fromHex, fromText, hexDump, parse, show, toHex, toText, type Bytes } from '../api/bytes';
import { putIfUnchanged, type KeyValue } from '../api/keys';
import { announce } from '../ui/Announcer';
import { Dialog, Failure, useAction } from '../ui/Dialog';
import { parseExactly, syntaxErrorOf } from './json';

// Each line of digits has 32 bytes.
const spacedHex = (bytes: Bytes): string => toHex(bytes).replace(/.{64}/g, '$&\n');

function bytesOf({ text, isHex, hasCrlf }: Written): Bytes {
  const bytes = isHex ? fromHex(text) : fromText(hasCrlf ? text.replaceAll('\n', '\r\n') : text);
  if (bytes === null) {
    throw new Error('The value must consist of pairs of hex digits.');
  }
  return bytes;
}

/** Why a value that was JSON, or starts like JSON, is not valid; null if there is nothing to warn about. */
function jsonErrorOf(text: string, wasJson: boolean): string | null {
  return text !== '' && (wasJson || /^\s*(\{|\[\s*(["{[]|-?[\d.]+\s*,|true|false|null))/.test(text)) ? syntaxErrorOf(text) : null;
}

function JsonWarning({ error }: { error: string | null }) {
  return error === null ? null : <p class="failure">This is not valid JSON: {error}</p>;
}

/** A value as it stands in a text field. */
interface Written {
  text: string;
  isHex: boolean;
  /** Whether each line break of the text stands for CRLF. */
  hasCrlf?: boolean;
}

function writtenOf(value: Bytes): Written {
  const text = toText(value);
  const hasCrlf = text !== null && text.includes('\r\n');
  // A text field turns every line break into LF. Mixed line breaks could not be restored, so they are edited in hex.
  return text === null || text.includes('\0') || /\r(?!\n)/.test(text) || (hasCrlf && /(?<!\r)\n/.test(text))
    ? { text: spacedHex(value), isHex: true }
    : { text: text.replaceAll('\r\n', '\n'), isHex: false, hasCrlf };
}

interface EditDialogProps {
  /** As it was when the dialog was opened. */
  pair: KeyValue;
  onClose: () => void;
  onWritten: () => void;
}

/** Writes a value if nobody else has meanwhile; else shows theirs beside one's own, which stays. */
export function EditDialog({ pair, onClose, onWritten }: EditDialogProps) {
  const [written, setWritten] = useState(() => writtenOf(pair.value));
  const [theirs, setTheirs] = useState<KeyValue | null | undefined>(undefined);
  const wasJson = useMemo(() => parseExactly(toText(pair.value) ?? '') !== undefined, [pair]);
  const jsonError = written.isHex && !wasJson ? null : jsonErrorOf(written.isHex ? (toText(fromHex(written.text) ?? '') ?? '') : written.text, wasJson);
  const based = theirs === undefined ? pair.modRevision : (theirs?.modRevision ?? '0');
  const { run, isBusy, error } = useAction(async () => {
    const outcome = await putIfUnchanged(pair.key, bytesOf(written), based);
    onWritten();
    if (outcome.isDone) {
      announce(`Saved at revision ${outcome.revision}`);
    } else {
      setTheirs(outcome.theirs);
    }
    return outcome.isDone;
  }, onClose);
  return (
    <Dialog title={<>Edit <bdi>{show(pair.key)}</bdi></>} onClose={onClose} isWide isWritten={written.text !== writtenOf(pair.value).text}>
      {theirs !== undefined && <Faster theirs={theirs} />}
      <label class="field">
        <span>{written.isHex ? 'Value (hex)' : written.hasCrlf ? 'Value (line breaks are saved as CRLF)' : 'Value'}</span>
        <textarea
          rows={14}
          spellcheck={false}
          dir="auto"
          class={written.isHex ? 'hex' : ''}
          value={written.text}
          onInput={(event) => setWritten({ ...written, text: event.currentTarget.value })}
        />
      </label>
      <JsonWarning error={jsonError} />
      <Failure error={error} />
      <footer>
        {theirs && (
          <button type="button" onClick={() => setWritten(writtenOf(theirs.value))}>
            Use current value
          </button>
        )}
        <span class="spread" />
        <button type="button" onClick={onClose}>
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="primary" disabled={isBusy} onClick={run}>
          {`${theirs === undefined ? 'Save' : 'Overwrite'}${jsonError === null ? '' : ' anyway'}`}
        </button>
      </footer>
    </Dialog>
  );
}

function Faster({ theirs }: { theirs: KeyValue | null }) {
  return (
    <div class="failure" role="alert">
      {theirs === null ? (
        <p>Conflict: another client deleted the key. Your edit was not saved, and remains in the editor.</p>
      ) : (
        <>
          <p>Conflict: another client changed the key at revision {theirs.modRevision}. Your edit was not saved, and remains in the editor. The current value is:</p>
          <pre class="value">{(toText(theirs.value) ?? hexDump(theirs.value.slice(0, 4096))).slice(0, 4096)}</pre>
        </>
      )}
    </div>
  );
}

interface CreateDialogProps {
  prefix: Bytes;
  onClose: () => void;
  onCreated: (key: Bytes) => void;
}

export function CreateDialog({ prefix, onClose, onCreated }: CreateDialogProps) {
  const [name, setName] = useState(show(prefix));
  const [value, setValue] = useState('');
  const jsonError = jsonErrorOf(value, false);
  const { run, isBusy, error } = useAction(async () => {
    const key = parse(name);
    if (key === '') {
      throw new Error('The key must not be empty.');
    }
    const outcome = await putIfUnchanged(key, fromText(value), '0');
    if (!outcome.isDone) {
      throw new Error('The key already exists. Nothing was written.');
    }
    announce('Key created');
  }, () => onCreated(parse(name)));
  return (
    <Dialog title="New key" onClose={onClose} isWide isWritten={value !== ''}>
      <label class="field">
        <span>Key (use \xNN for arbitrary bytes)</span>
        <input dir="auto" value={name} spellcheck={false} autocomplete="off" onInput={(event) => setName(event.currentTarget.value)} />
      </label>
      <label class="field">
        <span>Value</span>
        <textarea rows={10} spellcheck={false} dir="auto" value={value} onInput={(event) => setValue(event.currentTarget.value)} />
      </label>
      <JsonWarning error={jsonError} />
      <Failure error={error} />
      <footer>
        <button type="button" onClick={onClose}>
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="primary" disabled={isBusy} onClick={run}>
          {jsonError === null ? 'Create' : 'Create anyway'}
        </button>
      </footer>
    </Dialog>
  );
}
