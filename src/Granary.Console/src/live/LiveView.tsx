import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { parse, show, toText, type Bytes } from '../api/bytes';
import { isLost } from '../api/client';
import { prefixRange } from '../api/keys';
import { Watch, type Change } from '../api/watch';
import { Changes, WithoutPrevious } from '../keys/HistoryPane';
import { Failure } from '../ui/Dialog';
import { number } from '../ui/format';
import { go, link } from '../ui/route';
import { useSearch } from '../ui/search';
import { useRedraw, useStore } from '../ui/store';
import { placeOf, Rows, useSeen } from '../ui/VirtualList';
import { LongKey } from './LongKey';
import { Ring } from './ring';
import { useLiveness, type Liveness } from './useLiveness';

const kept = 2000;
const keptBytes = 32 << 20;
const mostSeconds = 10;
const clock = new Intl.DateTimeFormat('en', { timeStyle: 'medium', hourCycle: 'h23' });

interface Seen extends Change {
  id: number;
  /** By the browser's clock: the store keeps no times. */
  receivedAt: number;
}

/** Changes below a prefix as they come: the last of them, so that a page that stays open for days does not grow. */
export function LiveView({ params }: { params: URLSearchParams }) {
  const prefix = parse(params.get('prefix') ?? '');
  const from = /^[1-9][0-9]*$/.test(params.get('from') ?? '') ? params.get('from') : null;
  const { typed, wanted: filter, onInput } = useSearch('live');
  const [starts, setStarts] = useState(0);
  const [kind, setKind] = useState('');
  const [isPaused, setPaused] = useState(false);
  const [selected, setSelected] = useState<Seen | null>(null);
  const liveness = useLiveness(prefix, from);
  const { flow, state, error } = useFlow(prefix, from, starts, liveness);
  const isAhead = from !== null && liveness.revision !== null && BigInt(from) > BigInt(liveness.revision) + 1n;
  const isEarly = isAhead && !liveness.restored && flow.total === 0;
  const all = useMemo(() => flow.newestFirst(), [flow, flow.clears, isPaused, isPaused ? 0 : flow.total]);
  const rows = useMemo(
    () => all.filter((one) => (kind === '' || (kind === 'delete') === one.isDelete) && (filter === '' || show(one.key).includes(filter))),
    [all, kind, filter],
  );
  const { element, seen } = useSeen(rows.length);
  return (
    <div class={selected ? 'live with-key' : 'live'}>
      <section class="side" aria-label="Changes">
        <form
          class="toolbar"
          onSubmit={(event) => {
            event.preventDefault();
            const data = new FormData(event.currentTarget);
            setStarts(error ? starts + 1 : starts);
            go('live', { prefix: String(data.get('prefix')), from: String(data.get('from')) });
          }}
        >
          <label class="pair grow">
            <span>Prefix</span>
            <input key={prefix} name="prefix" dir="auto" defaultValue={show(prefix)} placeholder="all keys" spellcheck={false} autocomplete="off" />
          </label>
          <label class="pair">
            <span>From revision</span>
            <input key={from} name="from" class="revision" defaultValue={from ?? ''} placeholder="now" inputMode="numeric" pattern="[0-9]*" />
          </label>
          <button type="submit">Watch</button>
        </form>
        <div class="toolbar">
          <label class="pair grow">
            <span>Key contains</span>
            <input dir="auto" value={typed} spellcheck={false} onInput={(event) => onInput(event.currentTarget.value)} />
          </label>
          <label class="pair">
            <span>Event type</span>
            <select value={kind} onChange={(event) => setKind(event.currentTarget.value)}>
              <option value="">all</option>
              <option value="put">puts</option>
              <option value="delete">deletes</option>
            </select>
          </label>
          <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
            {isPaused ? 'Resume' : 'Pause'}
          </button>
          <button
            type="button"
            onClick={() => {
              flow.clear();
              setSelected(null);
            }}
          >
            Clear
          </button>
        </div>
        <p class="bar quiet">
          <span data-testid="state">{isPaused ? `paused, ${number(flow.total - (all[0]?.id ?? 0))} more` : state}</span>
          <span class="spread" />
          <span data-testid="rate">{number(flow.rate)} events/s</span>
          <span data-testid="total">{number(flow.total)} total</span>
        </p>
        {flow.compacted !== null && <p class="notice">Changes were missed: the history before revision {flow.compacted} has been compacted.</p>}
        {isEarly && (
          <p class="notice">
            The store is at revision {liveness.revision}, so no change appears until it reaches {from}.
          </p>
        )}
        {liveness.restored && (
          <p class="notice" role="alert">
            The store has been restored or replaced, so earlier changes may be undone. The list starts again after revision{' '}
            {liveness.restored.revision}.
          </p>
        )}
        <Failure error={error} />
        <div class="flow heads" aria-hidden="true">
          <span class="time">Received</span>
          <span class="fixed">Revision</span>
          <span class="kind">Event</span>
          <span class="label">Key</span>
          <span class="glimpse">Value</span>
        </div>
        <div ref={element} class="tree flow" role="grid" aria-label="Changes, newest first" aria-rowcount={rows.length} tabIndex={0}>
          <Rows count={rows.length}>
            {rows.slice(seen.first, seen.last).map((change, offset) => (
              <div
                key={change.id}
                class={`row${change === selected ? ' active' : ''}`}
                role="row"
                aria-rowindex={seen.first + offset + 1}
                style={placeOf(seen.first + offset)}
                onClick={() => setSelected(change)}
              >
                <span role="gridcell" class="quiet time">
                  {clock.format(change.receivedAt)}
                </span>
                <span role="gridcell" class="quiet fixed">
                  {change.revision}
                </span>
                <span role="gridcell" class={change.isDelete ? 'kind gone' : 'kind new'}>
                  {kindOf(change)}
                </span>
                <span role="gridcell" class="label">
                  <button type="button" class="linklike" aria-label={show(change.key)} onClick={() => setSelected(change)}>
                    <LongKey text={show(change.key)} />
                  </button>
                </span>
                <span role="gridcell" class="quiet glimpse">
                  <bdi>{glimpse(change)}</bdi>
                </span>
              </div>
            ))}
          </Rows>
        </div>
      </section>
      <section class="main" aria-label="Change">
        {selected === null ? (
          <p class="empty">Select a change to compare the previous and the new value.</p>
        ) : (
          <article>
            <header class="bar">
              <h2>
                <a href={link('keys', { key: show(selected.key), rev: selected.isDelete ? null : selected.revision })}>
                  <bdi>{show(selected.key)}</bdi>
                </a>
              </h2>
              <span class="spread" />
              <button type="button" class="plain" aria-label="Close the change" onClick={() => setSelected(null)}>
                ✕
              </button>
            </header>
            <p class="quiet">
              {{ delete: 'Deleted', put: 'Changed', create: 'Created' }[kindOf(selected)]} at revision {selected.revision}
              {selected.before ? `; previously modified at revision ${selected.before.modRevision}` : kindOf(selected) !== 'create' && '. The previous value has been compacted.'}
            </p>
            {kindOf(selected) === 'put' && !selected.before ? (
              <WithoutPrevious value={selected.after?.value ?? ''} reason="" />
            ) : (
              <Changes before={selected.before?.value ?? null} after={selected.after?.value ?? null} />
            )}
          </article>
        )}
      </section>
    </div>
  );
}

// The value before says nothing: it may have been compacted.
const kindOf = ({ isDelete, after }: Change): 'delete' | 'create' | 'put' => (isDelete ? 'delete' : after!.createRevision === after!.modRevision ? 'create' : 'put');

function glimpse({ after, isDelete }: Change): string {
  const start = after?.value.slice(0, 120) ?? '';
  return isDelete ? '' : (toText(start) ?? show(start)).replace(/\s+/g, ' ');
}

/** The last changes, within a number and within bytes, and how many come in a second. */
class Flow {
  total = 0;
  clears = 0;
  rate = 0;
  compacted: string | null = null;
  private readonly ring = new Ring<Seen>(kept);
  private held = 0;
  private recent: { at: number; count: number }[] = [];

  add(changes: Change[]): void {
    for (const change of changes) {
      this.held += sizeOf(change);
      this.ring.add({ ...change, id: ++this.total, receivedAt: Date.now() });
    }
    if (this.held > keptBytes) {
      this.shrink();
    }
    this.recent.push({ at: performance.now(), count: changes.length });
  }

  measure(): void {
    const now = performance.now();
    this.recent = this.recent.filter(({ at }) => now - at < mostSeconds * 1000);
    this.rate = this.recent.filter(({ at }) => now - at < 1000).reduce((sum, { count }) => sum + count, 0);
  }

  clear(): void {
    this.clears++;
    this.ring.clear();
    this.held = 0;
  }

  newestFirst(): Seen[] {
    return this.ring.newestFirst();
  }

  // Large values: the older half goes, and again, until it is little enough.
  private shrink(): void {
    const all = this.ring.newestFirst();
    const sizes = all.map(sizeOf);
    this.ring.clear();
    this.held = 0;
    let count = 0;
    while (count < all.length && this.held + sizes[count]! <= keptBytes / 2) {
      this.held += sizes[count++]!;
    }
    all.slice(0, Math.max(1, count)).reverse().forEach((one) => this.ring.add(one));
  }
}

const sizeOf = ({ key, after, before }: Change): number => 200 + key.length + (after?.value.length ?? 0) + (before?.value.length ?? 0);

interface FlowStatus {
  flow: Flow;
  state: string;
  error: Error | null;
}

function useFlow(prefix: Bytes, from: string | null, starts: number, liveness: Liveness): FlowStatus {
  const { isStale, restored, onSeen } = liveness;
  const lost = useStore(isLost);
  const redraw = useRedraw();
  const flow = useRef(new Flow());
  const [state, setState] = useState('connecting…');
  const [error, setError] = useState<Error | null>(null);
  useEffect(() => {
    const own = new Flow();
    flow.current = own;
    setState('connecting…');
    setError(null);
    let frame = 0;
    const draw = (): void => {
      frame ||= requestAnimationFrame(() => {
        frame = 0;
        redraw();
      });
    };
    const watch = new Watch(prefixRange(prefix), restored ? String(BigInt(restored.revision) + 1n) : from, {
      onChanges: (changes) => {
        own.add(changes);
        onSeen(changes.at(-1)!.revision);
        draw();
      },
      onFollowing: () => {
        setState('watching');
        setError(null);
      },
      onCompacted: (revision) => {
        own.compacted = revision;
        draw();
      },
      onError: setError,
      onSilent: () => setState('reconnecting…'),
    });
    const timer = setInterval(() => {
      own.measure();
      draw();
    }, 1000);
    return () => {
      watch.close();
      clearInterval(timer);
      cancelAnimationFrame(frame);
    };
  }, [prefix, from, starts, restored]);
  const trouble = error ? 'stopped' : lost ? 'reconnecting…' : isStale ? 'interrupted: the server does not respond' : null;
  return { flow: flow.current, state: trouble ?? state, error };
}
