import { useState } from 'preact/hooks';
import { show } from '../api/bytes';
import { settings } from '../api/client';
import { lease, leaseName, type Lease } from '../api/keys';
import { Confirm, Failure } from '../ui/Dialog';
import { duration, number, plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { PageHead } from '../ui/PageHead';
import { perform } from '../ui/perform';
import { go, link } from '../ui/route';
import { useStore } from '../ui/store';
import { Restriction } from './Restriction';
import { listLeases, scanLeases } from './scan';
import { leaseInterval, TimeLeft } from './TimeLeft';

const page = 100;
const mostKeys = 500;
const firstKeys = 3;

/** A lease with the first of its keys, or of those that match the filter. */
interface Listed extends Lease {
  keyCount: number;
}

function listed(one: Lease, filter: string): Listed[] {
  const isNamed = leaseName(one.id).includes(filter.toLowerCase());
  const keys = isNamed ? one.keys : one.keys.filter((key) => show(key).includes(filter));
  return isNamed || keys.length > 0 ? [{ ...one, keys: keys.slice(0, mostKeys), keyCount: one.keys.length }] : [];
}

/** The leases with their keys, filtered by a part of the ID or of a key. */
export function LeasesView({ params }: { params: URLSearchParams }) {
  const wanted = params.get('id');
  const filter = params.get('filter') ?? '';
  const [shown, setShown] = useState(page);
  const [revoked, setRevoked] = useState<Lease | null>(null);
  const { readOnly } = useStore(settings);
  const { value, error, isLoading, reload } = useLoad(
    async (signal) => {
      // A lease that is asked for by its ID comes first, so that the bounded scan reaches it.
      const isAsked = (id: string): number => Number(leaseName(id) === wanted || (filter !== '' && leaseName(id).includes(filter.toLowerCase())));
      const list = await listLeases(signal);
      const ids = list.ids.toSorted((a, b) => isAsked(b) - isAsked(a));
      return scanLeases({ ...list, ids }, shown, (one) => listed(one, filter), signal);
    },
    [wanted, filter],
    { again: shown, interval: leaseInterval },
  );
  const total = value?.list.ids.length ?? 0;
  return (
    <div class="page">
      <PageHead title="Leases" onRefresh={reload}>
        <span class="quiet">{value ? plural(total, 'lease') : isLoading && 'Loading…'}</span>
      </PageHead>
      <form
        class="toolbar"
        onSubmit={(event) => {
          event.preventDefault();
          go('leases', { filter: String(new FormData(event.currentTarget).get('filter')).trimEnd() });
        }}
      >
        <label class="pair grow">
          <span>Key or lease ID contains</span>
          <input id="search" key={filter} name="filter" dir="auto" defaultValue={filter} spellcheck={false} autocomplete="off" />
        </label>
        <button type="submit">Filter</button>
      </form>
      <Failure error={error} />
      {value && <Restriction list={value.list} />}
      {value?.found.length === 0 && <p class="empty">{filter === '' ? 'There are no leases.' : `None of the ${plural(value.examined, 'lease')} that were read matches in its ID or its readable keys.`}</p>}
      {value && value.found.length > 0 && (
        <div class="scrolled">
          <table>
            <thead>
              <tr>
                <th scope="col">Lease</th>
                <th scope="col">Remaining</th>
                <th scope="col">Granted TTL</th>
                <th scope="col">Key count</th>
                <th scope="col">Keys</th>
                {!readOnly && (
                  <th scope="col">
                    <span class="unseen">Revoke</span>
                  </th>
                )}
              </tr>
            </thead>
            <tbody>
              {value.found.map((one) => (
                <LeaseRow key={one.id} listed={one} isWanted={leaseName(one.id) === wanted} onRevoke={readOnly ? null : setRevoked} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {value && value.examined < total && (
        <button type="button" disabled={isLoading} onClick={() => setShown(shown + page)}>
          More… ({number(value.examined)} of {number(total)} read)
        </button>
      )}
      {revoked && (
        <Confirm
          title={`Revoke lease ${leaseName(revoked.id)}?`}
          action="Revoke"
          onClose={() => setRevoked(null)}
          onConfirm={() => perform('/v3/lease/revoke', { ID: revoked.id }, 'Lease revoked', reload)}
        >
          The lease will be revoked immediately, and {plural(revoked.keys.length, 'attached key')} will be deleted.
        </Confirm>
      )}
    </div>
  );
}

interface LeaseRowProps {
  listed: Listed;
  isWanted: boolean;
  onRevoke: ((lease: Lease) => void) | null;
}

function LeaseRow({ listed: one, isWanted, onRevoke }: LeaseRowProps) {
  const [failure, setFailure] = useState<Error | null>(null);
  return (
    <tr class={isWanted ? 'wanted' : ''}>
      <th scope="row">
        <code>{leaseName(one.id)}</code>
      </th>
      <td>
        <TimeLeft lease={one} />
      </td>
      <td>{duration(one.granted)}</td>
      <td>{number(one.keyCount)}</td>
      <td>
        <LeaseKeys listed={one} isWanted={isWanted} />
      </td>
      {onRevoke && (
        <td>
          <button type="button" class="small danger" aria-label={`Revoke ${leaseName(one.id)}`} onClick={() => void lease(one.id, true).then(onRevoke, setFailure)}>
            Revoke
          </button>
          <Failure error={failure} />
        </td>
      )}
    </tr>
  );
}

function LeaseKeys({ listed: { id, keys, keyCount }, isWanted }: { listed: Listed; isWanted: boolean }) {
  const [isOpen, setOpen] = useState(isWanted);
  const shown = isOpen ? keys : keys.slice(0, firstKeys);
  return (
    <ul class="inline">
      {shown.map((key) => (
        <li key={key}>
          <a href={link('keys', { key: show(key) })}>
            <bdi>{show(key)}</bdi>
          </a>
        </li>
      ))}
      {keyCount > shown.length && <li class="quiet">and {number(keyCount - shown.length)} more</li>}
      {keys.length > shown.length && (
        <li>
          <button type="button" class="small" aria-label={`Show more keys of ${leaseName(id)}`} onClick={() => setOpen(true)}>
            Show
          </button>
        </li>
      )}
    </ul>
  );
}
