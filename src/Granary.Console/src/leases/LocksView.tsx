import { useState } from 'preact/hooks';
import { parse, show, toText } from '../api/bytes';
import { lease, leaseName, prefixRange, range, type KeyValue } from '../api/keys';
import { Failure } from '../ui/Dialog';
import { number, plural } from '../ui/format';
import { useLoad, useSeconds } from '../ui/load';
import { go, link } from '../ui/route';
import { HeldLocks } from './HeldLocks';
import { TimeLeft } from './LeasesView';

const most = 200;

/** Who holds a lock, or leads by an election, and who waits: keys below a name, in the order in which they came. */
export function LocksView({ params }: { params: URLSearchParams }) {
  const name = params.get('name') ?? '';
  const [refreshed, setRefreshed] = useState(0);
  const { value, error } = useLoad(
    async (signal) => (name === '' ? null : range(prefixRange(`${parse(name).replace(/\/$/, '')}/`), { limit: most, byCreation: true, signal })),
    [name],
    refreshed,
  );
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
            {value.pairs.map((pair, index) => (
              <Waiter key={pair.key} pair={pair} list={value} position={index} />
            ))}
          </ol>
          {value.more && <p class="notice">Showing the first {most} of {number(value.count)}.</p>}
          <p class="quiet">As of revision {value.revision}: {plural(value.count - 1, 'waiter')}.</p>
        </>
      )}
    </div>
  );
}

function Waiter({ pair, list, position }: { pair: KeyValue; list: unknown; position: number }) {
  const { value } = useLoad(async (signal) => (pair.lease === '0' ? null : lease(pair.lease, false, signal)), [pair.lease], list);
  useSeconds();
  return (
    <li class={position === 0 ? 'holder' : ''}>
      <strong>{position === 0 ? 'holder' : `waiter ${position}`}</strong>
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
      {value && (value.remaining < 0 ? <span>lease expired or revoked</span> : <TimeLeft lease={value} />)}
    </li>
  );
}
