import { useEffect, useMemo, useState } from 'preact/hooks';
import { hexDump, toText, type Bytes } from '../api/bytes';
import { ApiError } from '../api/client';
import { get, type KeyValue } from '../api/keys';
import { Failure } from '../ui/Dialog';
import { bytes, plural } from '../ui/format';
import { diff, folded } from './diff';
import { indented, parseExactly } from './json';
import { ValueView } from './ValueView';

const page = 20;
const mostCompared = 200_000;
const mostLines = 3000;

/** It has a size if its value is only a part. */
type Version = KeyValue & { size?: number };

/** Returns what to show of a version, as of a revision at which it was current. */
type Resolve = (version: KeyValue, revision: string, signal: AbortSignal) => Promise<Version>;

interface HistoryPaneProps {
  newest: Version;
  onRevision: (revision: string) => void;
  resolve?: Resolve;
}

interface Walk {
  versions: Version[];
  /** Why it ends where it does; null while there may be more. */
  end: string | null;
  error: Error | null;
}

// One step back: what the key was right before it was written.
async function walk(from: KeyValue, signal: AbortSignal, resolve?: Resolve): Promise<{ older: KeyValue[]; end: string | null }> {
  const older: KeyValue[] = [];
  let last = from;
  while (older.length < page) {
    if (last.version === '1') {
      return { older, end: `The key was created at revision ${last.createRevision}.` };
    }
    try {
      const revision = String(BigInt(last.modRevision) - 1n);
      const { pair } = await get(last.key, revision, signal);
      if (!pair) {
        return { older, end: 'There are no earlier versions.' };
      }
      older.push(resolve ? await resolve(pair, revision, signal) : pair);
      last = pair;
    } catch (error) {
      if (error instanceof ApiError && error.isCompacted) {
        return { older, end: 'Earlier versions have been compacted.' };
      }
      throw error;
    }
  }
  return { older, end: null };
}

/** The values that a key has had since it was created, as far as they are not compacted, and what changed from one to another. */
export function HistoryPane({ newest, onRevision, resolve }: HistoryPaneProps) {
  const [{ versions, end, error }, setWalk] = useState<Walk>({ versions: [newest], end: null, error: null });
  const [asked, setAsked] = useState(0);
  const [shown, setShown] = useState(0);
  const [against, setAgainst] = useState<number | null>(null);
  useEffect(() => {
    const controller = new AbortController();
    walk(versions.at(-1)!, controller.signal, resolve).then(
      ({ older, end: found }) => controller.signal.aborted || setWalk((before) => ({ versions: [...before.versions, ...older], end: found, error: null })),
      (failure: Error) => controller.signal.aborted || setWalk((before) => ({ ...before, error: failure })),
    );
    return () => controller.abort();
  }, [asked]);
  const after = versions[shown]!;
  const before = versions[against ?? shown + 1];
  return (
    <div class="history">
      <ol class="versions" aria-label="Versions, newest first">
        {versions.map((version, index) => (
          <li key={version.modRevision}>
            <button type="button" aria-pressed={index === shown} onClick={() => setShown(index)}>
              <span>revision {version.modRevision}</span>
              <span class="quiet">
                version {version.version}, {bytes(version.size ?? version.value.length)}
              </span>
            </button>
          </li>
        ))}
        <li class="quiet">
          {end ?? (
            <button type="button" class="small" onClick={() => setAsked(asked + 1)}>
              Older…
            </button>
          )}
        </li>
        {versions.at(-1)!.version === '1' && (
          <li>
            <button type="button" class="small" onClick={() => onRevision(String(BigInt(newest.createRevision) - 1n))}>
              Before its creation…
            </button>
          </li>
        )}
      </ol>
      <div class="changes">
        <Failure error={error} />
        <div class="bar">
          <label class="pair">
            <span>Compare with</span>
            <select value={against ?? ''} onChange={(event) => setAgainst(event.currentTarget.value === '' ? null : Number(event.currentTarget.value))}>
              <option value="">previous version</option>
              {versions.map((version, index) => (
                <option key={version.modRevision} value={index}>
                  revision {version.modRevision}
                </option>
              ))}
            </select>
          </label>
          <button type="button" class="small" onClick={() => onRevision(after.modRevision)}>
            View the tree at revision {after.modRevision}
          </button>
        </div>
        {before || after.version === '1' ? (
          <Changes before={before?.value ?? null} after={after.value} />
        ) : (
          (end !== null || shown > 0) && <WithoutPrevious value={after.value} reason={end ?? 'Load the older versions to compare it.'} />
        )}
      </div>
    </div>
  );
}

/** A value whose previous version is unknown. A diff would claim that all of it was added. */
export const WithoutPrevious = ({ value, reason }: { value: Bytes; reason: string }) => (
  <>
    <p class="quiet">Showing the whole value. {reason}</p>
    <ValueView key={value} value={value} />
  </>
);

/** One value beside another, by lines: of pretty JSON, of text, or of a hex dump. */
export function Changes({ before, after }: { before: Bytes | null; after: Bytes | null }) {
  const lines = useMemo(() => folded(diff(textOf(before, after), textOf(after, before))), [before, after]);
  const isCapped = (before?.length ?? 0) > mostCompared || (after?.length ?? 0) > mostCompared;
  return (
    <>
      {before === after ? (
        <p class="quiet">The values are identical.</p>
      ) : (
        <pre class="value diff" dir="auto" tabIndex={0} aria-label="Differences">
          {lines.slice(0, mostLines).map((line, index) =>
            line.kind === 'left out' ? (
              <span key={index} class="left-out">{`… ${plural(line.count, 'unchanged line')}\n`}</span>
            ) : (
              <span key={index} class={line.kind}>{`${line.kind === 'gone' ? '−' : line.kind === 'new' ? '+' : ' '} ${line.text}\n`}</span>
            ),
          )}
        </pre>
      )}
      {lines.length > mostLines && <p class="notice">Showing the first {mostLines} lines of the diff.</p>}
      {isCapped && <p class="notice">Only the first {bytes(mostCompared)} of each value are compared.</p>}
    </>
  );
}

// A character of UTF-8 is not cut: its second and further bytes begin with the bits 10.
function startOf(value: Bytes | null): Bytes {
  let end = mostCompared;
  while (value !== null && end > mostCompared - 4 && (value.charCodeAt(end) & 0xc0) === 0x80) {
    end--;
  }
  return (value ?? '').slice(0, end);
}

function textOf(value: Bytes | null, other: Bytes | null): string {
  const own = startOf(value);
  const text = toText(own);
  if (text === null || toText(startOf(other)) === null) {
    return hexDump(own);
  }
  const json = parseExactly(text);
  return json === undefined ? text : indented(json);
}
