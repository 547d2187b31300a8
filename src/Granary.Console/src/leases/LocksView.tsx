import { useState } from 'preact/hooks';
import { parse, show, toText, type Bytes } from '../api/bytes';
import { lease, leaseName, prefixRange, range, type KeyValue } from '../api/keys';
import { Failure } from '../ui/Dialog';
import { number, plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { go, link } from '../ui/route';
import { HeldLocks } from './HeldLocks';
import { holds, lockOf } from './locks';
import { leaseInterval, TimeLeft } from './TimeLeft';

const most = 200;

/** Who holds a lock, or leads by an election, and who waits: keys below a name, in the order in which they came. */
export function LocksView({ params }: { params: URLSearchParams }) {
  const name = params.get('name') ?? '';
  const [refreshed, setRefreshed] = useState(0);
  const prefix = `${parse(name).replace(/\/$/, '')}/`;
  const { value, error } = useLoad(
    async (signal) => (name === '' ? null : range(prefixRange(prefix), { limit: most, byCreation: true, signal })),
    [name],
    { again: refreshed },
  );
  const waiters = value?.pairs.filter((pair, index, pairs) => !holds(pair, pairs.slice(0, index))) ?? [];
  return (
    <div class="page">
      <form
        class="toolbar"
        onSubmit={(event) => {
          event.preventDefault();
          go('locks', { name: String(new FormData(event.currentTarget).get('name')) });
        }}
      >
        <h2>Locks and elections</h2>
        <label class="pair grow">
          <span>Name</span>
          <input id="search" key={name} name="name" dir="auto" defaultValue={name} placeholder="lock or election name" spellcheck={false} autocomplete="off" />
        </label>
        <button type="submit">Show</button>
        <button type="button" onClick={() => setRefreshed(refreshed + 1)}>
          Refresh
        </button>
      </form>
      <Failure error={error} />
      {name === '' && <HeldLocks refreshed={refreshed} />}
      {value && value.pairs.length === 0 && <p class="empty">There is no holder, and there are no waiters.</p>}
      {value && value.pairs.length > 0 && (
        <>
          <ol class="queue">
            {value.pairs.map((pair) => (
              <Contender key={pair.key} pair={pair} prefix={prefix} position={waiters.indexOf(pair) + 1} />
            ))}
          </ol>
          {value.more && <p class="notice">Showing the first {most} of {number(value.count)}.</p>}
          <p class="quiet">
            As of revision {value.revision}: {plural(value.pairs.length - waiters.length, 'holder')}, {plural(waiters.length, 'waiter')}.
          </p>
        </>
      )}
    </div>
  );
}

/** A holder has the position 0. A key of a nested lock names that lock. */
function Contender({ pair, prefix, position }: { pair: KeyValue; prefix: Bytes; position: number }) {
  const load = async (signal: AbortSignal) => (pair.lease === '0' ? null : lease(pair.lease, false, signal));
  const { value } = useLoad(load, [pair.lease], { interval: leaseInterval });
  const lock = lockOf(pair.key);
  return (
    <li class={position === 0 ? 'holder' : ''}>
      <strong>{position === 0 ? 'holder' : `waiter ${position}`}</strong>
      {lock !== prefix && (
        <span>
          of <bdi>{show(lock.slice(0, -1))}</bdi>
        </span>
      )}
      <a href={link('keys', { key: show(pair.key) })}>
        <bdi>{show(pair.key)}</bdi>
      </a>
      {pair.value !== '' && <bdi class="glimpse">{(toText(pair.value) ?? show(pair.value)).slice(0, 200)}</bdi>}
      <span class="quiet">since revision {pair.createRevision}</span>
      {pair.lease === '0' ? (
        <span class="quiet">no lease</span>
      ) : (
        <a href={link('leases', { id: leaseName(pair.lease) })}>lease {leaseName(pair.lease)}</a>
      )}
      {value && <TimeLeft lease={value} />}
    </li>
  );
}
