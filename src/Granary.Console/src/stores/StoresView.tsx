import { useState } from 'preact/hooks';
import { settings } from '../api/client';
import { Confirm, Failure } from '../ui/Dialog';
import { bytes, number } from '../ui/format';
import { PageHead } from '../ui/PageHead';
import { perform } from '../ui/perform';
import { useStore } from '../ui/store';
import { useReport } from '../usage/api';
import { Figure, Figures } from '../usage/Figures';
import { route, type StoreList, type StoreStatus } from './api';
import { ConfigureDialog, CreateDialog, DeleteDialog } from './StoreDialogs';

type Action = 'Configure' | 'Delete' | 'Undelete';

/** The named stores of the cluster, which only the root role of the default store may list. */
export function StoresView() {
  const { value, error, reload } = useReport<StoreList>('store/list', { include_deleted: true }, 0);
  const { readOnly } = useStore(settings);
  const [open, setOpen] = useState<{ action: 'Create' } | { action: Action; store: StoreStatus } | null>(null);
  const dialog = { onDone: reload, onClose: () => setOpen(null) };
  const stores = value?.stores ?? [];
  const [, engineRemedy] = error?.message.split('named stores need the Raft engine') ?? [];
  const undelete = ({ name }: StoreStatus): Promise<void> => perform(route('undelete'), { name }, `Store ${name} undeleted`, reload);
  return (
    <div class="page">
      <PageHead title="Stores" onRefresh={reload}>
        {value && !readOnly && (
          <button type="button" class="small" onClick={() => setOpen({ action: 'Create' })}>
            Create a store
          </button>
        )}
      </PageHead>
      <p class="quiet">A named store is a complete etcd to its clients, with its own endpoints, revisions, users and quota.</p>
      {engineRemedy === undefined ? <Failure error={error} /> : <p class="notice">Named stores need the Raft engine{engineRemedy}.</p>}
      {value && stores.length === 0 && <p>There are no named stores.</p>}
      {stores.length > 0 && (
        <Figures
          label="List of stores"
          texts={['Store', 'State', 'Leader', 'Replicas', 'Endpoints']}
          figures={['Size', 'Revision', 'Requests/s', 'Written/s', 'Sent/s']}
          hasActions={!readOnly}
        >
          {stores.map((store) => (
            <Row key={store.id} store={store} actions={readOnly ? null : actionsOf(store, stores)} onAction={(action) => setOpen({ action, store })} />
          ))}
        </Figures>
      )}
      {value?.members && (
        <Figures label="Replicas by member" texts={['Member', 'State']} figures={['Replicas', 'Leaders']}>
          {value.members.map((member) => (
            <tr key={member.id}>
              <th scope="row">
                <bdi>{member.name}</bdi>
              </th>
              <td>
                {`${member.responds ? 'up' : 'down'}${member.drained ? ', drained' : ''}${member.zone ? `, zone ${member.zone}` : ''}`}
                <Lines lines={member.warnings ?? []} />
              </td>
              <Figure text={`${member.replicas ?? 0} of ${member.max_replicas ?? 0}`} />
              <Figure text={number(member.leaders ?? 0)} />
            </tr>
          ))}
        </Figures>
      )}
      {open?.action === 'Create' && <CreateDialog {...dialog} />}
      {open?.action === 'Configure' && <ConfigureDialog store={open.store} {...dialog} />}
      {open?.action === 'Delete' && <DeleteDialog store={open.store} {...dialog} />}
      {open?.action === 'Undelete' && (
        <Confirm title={`Undelete ${open.store.name}?`} action="Undelete" onClose={dialog.onClose} onConfirm={() => undelete(open.store)}>
          The store opens with its data and settings, and its clients can connect again.
        </Confirm>
      )}
    </div>
  );
}

function actionsOf(store: StoreStatus, all: readonly StoreStatus[]): Action[] {
  if (!store.purge_time) {
    return ['Configure', 'Delete'];
  }
  // The server undeletes the last store of a name, unless a live one has that name.
  const namesakes = all.filter(({ name }) => name === store.name);
  return namesakes.at(-1) === store && namesakes.every((one) => one.purge_time) ? ['Undelete'] : [];
}

function Row({ store, actions, onAction }: { store: StoreStatus; actions: Action[] | null; onAction: (action: Action) => void }) {
  const { name, state = 'CREATING', endpoints = [], replicas = [], errors = [], condition = {}, load, purge_time: purgeTime } = store;
  const tone = state === 'READY' ? 'good' : state === 'DEGRADED' || state === 'UNAVAILABLE' ? 'bad' : '';
  const findings = new Set([condition.detail ?? '', ...errors, condition.next_step ?? '', ...(condition.warnings ?? [])]);
  const notes = purgeTime ? [`kept until ${new Date(Number(purgeTime) * 1000).toLocaleString()}`] : [...findings].filter(Boolean);
  // The browser is known to reach this host.
  const nearest = endpoints.find((url) => url.includes(`//${location.hostname}:`)) ?? endpoints[0];
  return (
    <tr>
      <th scope="row">
        {nearest ? (
          <a href={`${nearest}/console/`} rel="noreferrer" title="Open this store's console">
            {name}
          </a>
        ) : (
          name
        )}
      </th>
      <td>
        <span class={`badge ${tone}`}>{state.toLowerCase()}</span>
        <Lines lines={notes} />
      </td>
      <td>
        <bdi>{store.leader}</bdi>
      </td>
      <td>
        <Lines
          lines={replicas.map(
            ({ member, phase = 'JOINING', error }) => `${member}${phase === 'SERVING' ? '' : ` (${phase.toLowerCase()})`}${error ? `: ${error}` : ''}`,
          )}
        />
      </td>
      <td>
        <Lines lines={endpoints} />
      </td>
      <Figure text={store.revision ? bytes(store.size_bytes ?? 0) : ''} />
      <Figure text={store.revision ?? ''} />
      <Figure text={load ? number(Math.round(load.requests ?? 0)) : ''} />
      <Figure text={load ? bytes(Math.round(load.written_bytes ?? 0)) : ''} />
      <Figure text={load ? bytes(Math.round(load.sent_bytes ?? 0)) : ''} />
      {actions && (
        <td>
          <div class="bar">
            {actions.map((action) => (
              <button key={action} type="button" class="small" aria-label={`${action} ${name}`} onClick={() => onAction(action)}>
                {action}
              </button>
            ))}
          </div>
        </td>
      )}
    </tr>
  );
}

const Lines = ({ lines }: { lines: readonly string[] }) => (
  <>
    {lines.map((line) => (
      <div key={line}>
        <bdi>{line}</bdi>
      </div>
    ))}
  </>
);
