import { show, type Bytes } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { number } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { leaseIds, scanLeases, type ScannedLease } from './scan';

const maxContenders = 500;

// etcd's clients name a holder's or a waiter's key NAME/LEASE, with the lease's ID in hexadecimal.
function lockNames({ id, keys }: ScannedLease): Bytes[] {
  const suffix = `/${BigInt(id).toString(16)}`;
  return keys.filter((key) => key.endsWith(suffix)).map((key) => key.slice(0, -suffix.length));
}

/** The locks and elections that have a holder, found through the keys of the leases. They are loaded again when `refreshed` changes. */
export function HeldLocks({ refreshed }: { refreshed: number }) {
  const { value, error } = useLoad(async (signal) => scanLeases(await leaseIds(signal), maxContenders, lockNames, signal), [], refreshed);
  const contenders = new Map<Bytes, number>();
  value?.found.toSorted().forEach((name) => contenders.set(name, (contenders.get(name) ?? 0) + 1));
  return (
    <>
      <Failure error={error} />
      {!error && contenders.size === 0 && <p class="empty">{value ? 'No held lock or election was found among the leases whose keys you may read.' : 'Scanning the leases…'}</p>}
      {contenders.size > 0 && (
        <div class="scrolled">
          <table aria-label="Held locks and elections">
            <thead>
              <tr>
                <th scope="col">Name</th>
                <th scope="col">Waiters</th>
              </tr>
            </thead>
            <tbody>
              {[...contenders].map(([name, count]) => (
                <tr key={name}>
                  <th scope="row">
                    <a href={link('locks', { name: `${show(name)}/` })} dir="auto">
                      {show(name) || '/'}
                    </a>
                  </th>
                  <td>{number(count - 1)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {value && value.examined < value.total && (
        <p class="notice">
          Only {number(value.examined)} of {number(value.total)} leases were read, so locks and waiters may be missing. Enter a name to see all of its waiters.
        </p>
      )}
    </>
  );
}
