import { useState } from 'preact/hooks';
import { fromBase64, parse, show, toBase64 } from '../api/bytes';
import { settings } from '../api/client';
import { Confirm, Failure } from '../ui/Dialog';
import { bytes, number } from '../ui/format';
import { FormDialog } from '../ui/FormDialog';
import { perform } from '../ui/perform';
import { useStore } from '../ui/store';
import { useReport, type Limit, type LimitStatus } from './api';
import { Figure, Figures } from './Figures';

/** The quotas of prefixes and the request rates of users. */
export function Limits({ refreshes }: { refreshes: number }) {
  const { value, error, reload } = useReport<{ limits?: LimitStatus[] }>('limit/list', {}, refreshes);
  const { readOnly } = useStore(settings);
  const [adding, setAdding] = useState<'quota' | 'rate' | null>(null);
  const [removed, setRemoved] = useState<Limit | null>(null);
  const set = (limit: Limit): Promise<void> => perform('/v3/granary/limit/set', { limit }, 'Limit set', reload);
  return (
    <section aria-labelledby="limits">
      <div class="bar">
        <h3 id="limits">Limits</h3>
        {!readOnly && (
          <>
            <button type="button" class="small" onClick={() => setAdding('quota')}>
              Set a quota
            </button>
            <button type="button" class="small" onClick={() => setAdding('rate')}>
              Set a request rate
            </button>
          </>
        )}
      </div>
      <Failure error={error} />
      {value && !value.limits && <p class="quiet">No limits are set.</p>}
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
                  <button type="button" class="small" onClick={() => setRemoved(limit)}>
                    Remove
                  </button>
                </td>
              )}
            </tr>
          ))}
        </Figures>
      )}
      {adding === 'quota' && (
        <FormDialog
          title="Set a quota"
          action="Set"
          fields={[
            { name: 'prefix', label: 'Prefix (empty for all keys)', isOptional: true },
            { name: 'keys', label: 'Maximum number of keys', isOptional: true },
            { name: 'size', label: 'Maximum bytes of keys and values', isOptional: true },
          ]}
          onClose={() => setAdding(null)}
          onSubmit={async ({ prefix = '', keys = '', size = '' }) => set({ prefix: toBase64(parse(prefix)), max_keys: whole(keys), max_bytes: whole(size) })}
        />
      )}
      {adding === 'rate' && (
        <FormDialog
          title="Set a request rate"
          action="Set"
          fields={[
            { name: 'user', label: 'User' },
            { name: 'rate', label: 'Requests per second on each member' },
          ]}
          onClose={() => setAdding(null)}
          onSubmit={async ({ user = '', rate = '' }) => set({ user, max_requests_per_second: whole(rate) })}
        />
      )}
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

/** Parses a maximum. An empty field is no maximum. */
function whole(text: string): string {
  if (!/^\d{0,18}$/.test(text.trim())) {
    throw new Error(`"${text}" is not a whole number. Write digits only.`);
  }
  return BigInt(text.trim() || '0').toString();
}
