import { show } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { number } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { findLocks, type Lock } from './locks';
import { Restriction } from './Restriction';

/** The locks and elections that have a holder or a waiter. They are loaded again when `refreshed` changes. */
export function HeldLocks({ refreshed }: { refreshed: number }) {
  const { value, error } = useLoad(findLocks, [], { again: refreshed });
  return (
    <>
      <Failure error={error} />
      {!value && !error && <p class="empty">Scanning the leases…</p>}
      {value && <Restriction list={value.list} />}
      {value?.found.length === 0 && <p class="empty">No held lock or election was found.</p>}
      {value && value.found.length > 0 && (
        <div class="scrolled">
          <table aria-label="Locks and elections">
            <thead>
              <tr>
                <th scope="col">Name</th>
                <th scope="col">State</th>
                <th scope="col">Waiters</th>
              </tr>
            </thead>
            <tbody>
              {value.found.map((lock) => (
                <Row key={lock.prefix} lock={lock} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {value && value.examined < value.list.ids.length && (
        <p class="notice">
          Only {number(value.examined)} of {number(value.list.ids.length)} leases were read, so locks and waiters may be missing. Enter a
          name to see all of its waiters.
        </p>
      )}
    </>
  );
}

const Row = ({ lock: { prefix, contenders, isHeld } }: { lock: Lock }) => (
  <tr>
    <th scope="row">
      <a href={link('locks', { name: show(prefix) })} dir="auto">
        {show(prefix.slice(0, -1)) || '/'}
      </a>
    </th>
    <td>{isHeld === null ? 'unknown: you may not read all of its keys' : isHeld ? 'held' : 'blocked by a key below it'}</td>
    <td>{isHeld !== null && number(contenders - Number(isHeld))}</td>
  </tr>
);
