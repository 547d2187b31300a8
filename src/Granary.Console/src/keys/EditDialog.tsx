import { useMemo, useRef, useState } from 'preact/hooks';
import { fromHex, parse, show, toText, type Bytes } from '../api/bytes';
import type { KeyValue } from '../api/keys';
import { mayHaveChunks, withWholeValue } from '../application/states';
import { announce } from '../ui/Announcer';
import { Dialog, Failure, useAction } from '../ui/Dialog';
import { closeDraft } from '../ui/drafts';
import { useLoad } from '../ui/load';
import { editedOf, storedOf } from './editing';
import { Changes } from './HistoryPane';
import { parseExactly, syntaxErrorOf } from './json';
import { bytesOf, ValueField, writtenOf } from './ValueField';
import { useSaving } from './writing';

/** Why a value that was JSON, or starts like JSON, is not valid; null if there is nothing to warn about. */
function jsonErrorOf(text: string, wasJson: boolean): string | null {
  return text !== '' && (wasJson || /^\s*(\{|\[\s*(["{[]|-?[\d.]+\s*,|true|false|null))/.test(text)) ? syntaxErrorOf(text) : null;
}

function JsonWarning({ error }: { error: string | null }) {
  return error === null ? null : <p class="failure">This is not valid JSON: {error}</p>;
}

/** A write that was rejected because the key had changed. */
interface Conflict {
  theirs: KeyValue | null;
  /** Whether the key had a lease when it was last seen. */
  wasLeased: boolean;
}

interface EditDialogProps {
  /** As it was when the dialog was opened. */
  pair: KeyValue;
  onClose: () => void;
  onWritten: () => void;
}

/** Writes a value if nobody else has meanwhile; else shows theirs beside one's own, which stays. */
export const EditDialog = (props: EditDialogProps) => (mayHaveChunks(props.pair) ? <LargeStateEditor {...props} /> : <Editor {...props} />);

function LargeStateEditor({ pair, onClose, onWritten }: EditDialogProps) {
  const { value, error } = useLoad((signal) => withWholeValue(pair, signal), [pair], { interval: null });
  if (value) {
    return <Editor pair={value} onClose={onClose} onWritten={onWritten} />;
  }
  return (
    <Dialog title="Reading the state's chunks…" onClose={onClose}>
      <Failure error={error} />
    </Dialog>
  );
}

function Editor({ pair, onClose, onWritten }: EditDialogProps) {
  const [written, setWritten] = useState(() => editedOf(pair));
  const latest = useRef(written);
  latest.current = written;

  // The version that the next save replaces, and the text that is safe to discard.
  const [base, setBase] = useState({ revision: pair.modRevision, text: written.text, isSaved: false });
  const { save, isUnchecked } = useSaving(written.text);
  const [conflict, setConflict] = useState<Conflict | null>(null);
  const theirs = conflict?.theirs;
  const wasJson = useMemo(() => parseExactly(toText(pair.value) ?? '') !== undefined, [pair]);
  const jsonError = written.isHex && !wasJson ? null : jsonErrorOf(written.isHex ? (toText(fromHex(written.text) ?? '') ?? '') : written.text, wasJson);
  const { run, isBusy, error } = useAction(async () => {
    const outcome = await save(pair.key, storedOf(written, pair), base.revision);
    onWritten();
    if (!outcome.isDone) {
      setConflict({ theirs: outcome.theirs, wasLeased: (theirs ?? pair).lease !== '0' });
      setBase({ ...base, revision: outcome.theirs?.modRevision ?? '0', isSaved: false });
      return false;
    }
    announce(`Saved at revision ${outcome.revision}`);
    setConflict(null);
    setBase({ revision: outcome.revision, text: written.text, isSaved: true });
    return latest.current.text === written.text;
  }, onClose);
  const isWritten = written.text !== base.text;
  const mine = conflict && (!written.isHex || fromHex(written.text) !== null) ? storedOf(written, pair) : null;
  const action = !conflict ? 'Save' : !theirs && conflict.wasLeased ? 'Create without a lease' : 'Overwrite';
  return (
    <Dialog title={<>Edit <bdi>{show(pair.key)}</bdi></>} onClose={onClose} isWide isWritten={isWritten}>
      {conflict && <ConflictNotice conflict={conflict} mine={mine} />}
      {base.isSaved && isWritten && <p class="notice">Saved at revision {base.revision}. What you have typed since then is not saved.</p>}
      <ValueField written={written} onChange={setWritten} />
      <JsonWarning error={jsonError} />
      <Failure error={error} />
      <footer>
        {theirs && (
          <button type="button" onClick={() => closeDraft(isWritten, () => setWritten(editedOf(theirs)))}>
            Use current value
          </button>
        )}
        <span class="spread" />
        <button type="button" onClick={() => closeDraft(isWritten, onClose)}>
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="primary" disabled={isBusy} onClick={run}>
          {isUnchecked ? `${action} unchecked` : jsonError === null ? action : `${action} anyway`}
        </button>
      </footer>
    </Dialog>
  );
}

function ConflictNotice({ conflict: { theirs, wasLeased }, mine }: { conflict: Conflict; mine: Bytes | null }) {
  const cause = theirs
    ? `another client changed the key at revision ${theirs.modRevision}`
    : `${wasLeased ? "the key's lease has ended, or " : ''}another client deleted the key`;
  return (
    <>
      <p class="failure" role="alert">
        Conflict: {cause}. Your edit was not saved, and remains in the editor.
        {theirs ? ' Overwriting makes these changes:' : wasLeased && ' If you create the key again, it has no lease and never expires.'}
      </p>
      {theirs && mine !== null && <Changes before={theirs.value} after={mine} />}
    </>
  );
}

interface CreateDialogProps {
  prefix: Bytes;
  onClose: () => void;
  onCreated: (key: Bytes) => void;
}

export function CreateDialog({ prefix, onClose, onCreated }: CreateDialogProps) {
  const [name, setName] = useState(show(prefix));
  const [written, setWritten] = useState(() => writtenOf(''));
  const { save, isUnchecked } = useSaving(`${name}\n${written.text}`);
  const jsonError = written.isHex ? null : jsonErrorOf(written.text, false);
  const isWritten = written.text !== '' || name !== show(prefix);
  const { run, isBusy, error } = useAction(async () => {
    const key = parse(name);
    if (key === '') {
      throw new Error('The key must not be empty.');
    }
    const outcome = await save(key, bytesOf(written), '0');
    if (!outcome.isDone) {
      throw new Error('The key already exists. Nothing was written.');
    }
    announce('Key created');
  }, () => onCreated(parse(name)));
  return (
    <Dialog title="New key" onClose={onClose} isWide isWritten={isWritten}>
      <label class="field">
        <span>Key (use \xNN for arbitrary bytes)</span>
        <input
          dir="auto"
          value={name}
          readOnly={isBusy}
          spellcheck={false}
          autocomplete="off"
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <ValueField written={written} isLocked={isBusy} onChange={setWritten} />
      <JsonWarning error={jsonError} />
      <Failure error={error} />
      <footer>
        <button type="button" onClick={() => closeDraft(isWritten, onClose)}>
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="primary" disabled={isBusy} onClick={run}>
          {isUnchecked ? 'Create unchecked' : jsonError === null ? 'Create' : 'Create anyway'}
        </button>
      </footer>
    </Dialog>
  );
}
