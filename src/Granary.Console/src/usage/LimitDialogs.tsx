import { useState } from 'preact/hooks';
import { fromBase64, parse, show, toBase64 } from '../api/bytes';
import { call } from '../api/client';
import { Confirm } from '../ui/Dialog';
import { plural } from '../ui/format';
import { FormDialog } from '../ui/FormDialog';
import { exactSize, parseCount, parseSize } from './amounts';
import type { Limit, LimitStatus } from './api';

interface LimitDialogProps {
  /** The limit to change; null to set a new one. */
  edited: Limit | null;
  onSet: (limit: Limit) => Promise<void>;
  onClose: () => void;
}

export function QuotaDialog({ edited, onSet, onClose }: LimitDialogProps) {
  const [unconfirmed, setUnconfirmed] = useState<Limit | null>(null);
  const submit = async ({ prefix: written = '', keys = '', size = '' }: Record<string, string>): Promise<boolean> => {
    const prefix = edited ? (edited.prefix ?? '') : toBase64(parse(written));
    if (keys.trim() === '' && size.trim() === '') {
      throw new Error('Enter at least one maximum. To lift a quota, remove it.');
    }
    // The server replaces the whole quota, so a maximum that this dialog has not shown is sent again.
    const kept = edited ? undefined : await quotaOf(prefix);
    const limit = {
      prefix,
      max_keys: parseCount(keys.trim() || (kept?.max_keys ?? '')),
      max_bytes: parseSize(size.trim() || (kept?.max_bytes ?? '')),
    };
    if (prefix === '') {
      setUnconfirmed(limit);
      return false;
    }
    await onSet(limit);
    return true;
  };
  return (
    <>
      <FormDialog
        title={edited ? <>Edit the quota of <bdi>{show(fromBase64(edited.prefix)) || 'the whole keyspace'}</bdi></> : 'Set a quota'}
        action="Set"
        fields={[
          ...(edited ? [] : [{ name: 'prefix', label: 'Prefix (empty for all keys)', isOptional: true }]),
          { name: 'keys', label: 'Maximum number of keys', isOptional: true, initial: edited?.max_keys ?? '' },
          {
            name: 'size',
            label: 'Maximum bytes of keys and values, such as 100MB',
            isOptional: true,
            initial: edited?.max_bytes ? exactSize(edited.max_bytes) : '',
          },
        ]}
        onClose={onClose}
        onSubmit={submit}
      />
      {unconfirmed && (
        <Confirm
          title="Limit the whole keyspace?"
          action="Limit all keys"
          onClose={() => setUnconfirmed(null)}
          onConfirm={() => onSet(unconfirmed).then(onClose)}
        >
          The prefix is empty, so this quota applies to every client. Writes that take the store beyond {maximums(unconfirmed)} will be
          rejected.
        </Confirm>
      )}
    </>
  );
}

export const RateDialog = ({ edited, onSet, onClose }: LimitDialogProps) => (
  <FormDialog
    title={edited ? <>Edit the request rate of <bdi>{edited.user}</bdi></> : 'Set a request rate'}
    action="Set"
    fields={[
      ...(edited ? [] : [{ name: 'user', label: 'User' }]),
      { name: 'rate', label: 'Requests per second on each member', initial: edited?.max_requests_per_second ?? '' },
    ]}
    onClose={onClose}
    onSubmit={async ({ user = '', rate = '' }) => onSet({ user: edited?.user ?? user, max_requests_per_second: parseCount(rate) })}
  />
);

async function quotaOf(prefix: string): Promise<Limit | undefined> {
  const { limits } = await call<{ limits?: LimitStatus[] }>('/v3/granary/limit/list');
  return limits?.find(({ limit }) => limit.user === undefined && (limit.prefix ?? '') === prefix)?.limit;
}

const maximums = ({ max_keys: keys, max_bytes: size }: Limit): string =>
  [keys !== '0' && plural(Number(keys), 'key'), size !== '0' && plural(Number(size), 'byte')].filter(Boolean).join(' or ');
