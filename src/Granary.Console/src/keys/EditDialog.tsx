import { useState } from 'preact/hooks';
import { fromHex, fromText, hexDump, parse, show, toHex, toText, type Bytes } from '../api/bytes';
import { putIfUnchanged, type KeyValue } from '../api/keys';
import { announce } from '../ui/Announcer';
import { Dialog, Failure, useAction } from '../ui/Dialog';

// Each line of digits has 32 bytes.
const spacedHex = (bytes: Bytes): string => toHex(bytes).replace(/.{64}/g, '$&\n');

function bytesOf(written: string, isHex: boolean): Bytes {
  const bytes = isHex ? fromHex(written) : fromText(written);
  if (bytes === null) {
    throw new Error('The value must consist of pairs of hex digits.');
  }
  return bytes;
}

/** A value as it stands in a text field. */
interface Written {
  text: string;
  isHex: boolean;
}

function writtenOf(value: Bytes): Written {
  const text = toText(value);
  // A page's text fields know one kind of line end: whatever has another is written in hex.
  return text === null || text.includes('\r') || text.includes('\0') ? { text: spacedHex(value), isHex: true } : { text, isHex: false };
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
  const based = theirs === undefined ? pair.modRevision : (theirs?.modRevision ?? '0');
  const { run, isBusy, error } = useAction(async () => {
    const outcome = await putIfUnchanged(pair.key, bytesOf(written.text, written.isHex), based);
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
        <span>{written.isHex ? 'Value (hex)' : 'Value'}</span>
        <textarea
          rows={14}
          spellcheck={false}
          dir="auto"
          class={written.isHex ? 'hex' : ''}
          value={written.text}
          onInput={(event) => setWritten({ ...written, text: event.currentTarget.value })}
        />
      </label>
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
          {theirs === undefined ? 'Save' : 'Overwrite'}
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
      <Failure error={error} />
      <footer>
        <button type="button" onClick={onClose}>
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="primary" disabled={isBusy} onClick={run}>
          Create
        </button>
      </footer>
    </Dialog>
  );
}
