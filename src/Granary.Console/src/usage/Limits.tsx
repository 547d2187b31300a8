import { useState } from 'preact/hooks';
import { hasFullAccess } from '../access/permissions';
import { fromBase64, show } from '../api/bytes';
import { session, settings } from '../api/client';
import { Confirm, Failure } from '../ui/Dialog';
import { bytes, number } from '../ui/format';
import { useLoad } from '../ui/load';
import { perform } from '../ui/perform';
import { useStore } from '../ui/store';
import { useReport, type Limit, type LimitStatus } from './api';
import { Figure, Figures } from './Figures';
import { QuotaDialog, RateDialog } from './LimitDialogs';

/** The quotas of prefixes and the request rates of users. */
export function Limits({ refreshes }: { refreshes: number }) {
  const { value, error, reload } = useReport<{ limits?: LimitStatus[] }>('limit/list', {}, refreshes);
  const { value: seesAll } = useLoad((signal) => hasFullAccess(session.value.user, signal), []);
  const readOnly = useStore(settings).readOnly || !seesAll;
  const [dialog, setDialog] = useState<{ kind: 'quota' | 'rate'; edited: Limit | null } | null>(null);
  const [removed, setRemoved] = useState<Limit | null>(null);
  const set = (limit: Limit): Promise<void> => perform('/v3/granary/limit/set', { limit }, 'Limit set', reload);
  return (
    <section aria-labelledby="limits">
      <div class="bar">
        <h3 id="limits">Limits</h3>
        {!readOnly && (
          <>
            <button type="button" class="small" onClick={() => setDialog({ kind: 'quota', edited: null })}>
              Set a quota
            </button>
            <button type="button" class="small" onClick={() => setDialog({ kind: 'rate', edited: null })}>
              Set a request rate
            </button>
          </>
        )}
      </div>
      <Failure error={error} />
      {seesAll === false && (
        <p class="notice">
          You see only your own request rate and the quotas of prefixes that you may read. Other quotas may apply to you.
        </p>
      )}
      {seesAll && !error && value && !value.limits && <p class="quiet">No limits are set.</p>}
      {value?.limits && (
        <Figures label="List of limits" texts={['Limit of']} figures={['Keys', 'Bytes', 'Requests/s per member']} hasActions={!readOnly}>
          {value.limits.map(({ limit, used_keys: keys, used_bytes: size, counting }) => (
            <tr key={`${limit.prefix} ${limit.user}`}>
              <th scope="row">
                <Subject limit={limit} />
              </th>
              <Figure text={limit.user === undefined ? used(counting, keys, limit.max_keys, number) : ''} />
              <Figure text={limit.user === undefined ? used(counting, size, limit.max_bytes, bytes) : ''} />
              <Figure text={limit.max_requests_per_second ? number(limit.max_requests_per_second) : ''} />
              {!readOnly && (
                <td>
                  <button type="button" class="small" onClick={() => setDialog({ kind: limit.user ? 'rate' : 'quota', edited: limit })}>
                    Edit
                  </button>{' '}
                  <button type="button" class="small" onClick={() => setRemoved(limit)}>
                    Remove
                  </button>
                </td>
              )}
            </tr>
          ))}
        </Figures>
      )}
      {dialog?.kind === 'quota' && <QuotaDialog edited={dialog.edited} onSet={set} onClose={() => setDialog(null)} />}
      {dialog?.kind === 'rate' && <RateDialog edited={dialog.edited} onSet={set} onClose={() => setDialog(null)} />}
      {removed && (
        <Confirm
          title="Remove this limit?"
          action="Remove"
          onClose={() => setRemoved(null)}
          onConfirm={() => perform('/v3/granary/limit/remove', { prefix: removed.prefix, user: removed.user }, 'Limit removed', reload)}
        >
          <Subject limit={removed} /> will no longer be limited.
        </Confirm>
      )}
    </section>
  );
}

const Subject = ({ limit: { prefix, user } }: { limit: Limit }) =>
  user === undefined && !prefix ? (
    <>The whole keyspace</>
  ) : (
    <>
      {user === undefined ? 'Prefix' : 'User'} <bdi>{user ?? show(fromBase64(prefix))}</bdi>
    </>
  );

function used(isCounting: boolean | undefined, amount: string | undefined, maximum: string | undefined, format: (value: string | number) => string): string {
  const current = isCounting ? 'counting' : format(amount ?? 0);
  return maximum ? `${current} of ${format(maximum)}` : current;
}
