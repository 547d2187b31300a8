import { useEffect, useState } from 'preact/hooks';
import { call } from '../api/client';
import { announce } from '../ui/Announcer';
import { bytes } from '../ui/format';
import { FormDialog } from '../ui/FormDialog';
import { perform } from '../ui/perform';
import { createFrom, route, type StoreStatus } from './api';
import { changesOf, fieldsOf } from './form';

interface DialogProps {
  onDone: () => void;
  onClose: () => void;
}

export function CreateDialog({ onDone, onClose }: DialogProps) {
  const [snapshot, setSnapshot] = useState<File | null>(null);
  const [sent, setSent] = useState<number | null>(null);
  const [closing] = useState(() => new AbortController());
  useEffect(() => () => closing.abort(), [closing]);
  const fields = fieldsOf({});
  const submit = async (values: Record<string, string>): Promise<void> => {
    const { name = '', password } = values;
    const request = { name: name.trim(), settings: changesOf(fields, values), root_password: password };
    try {
      await (snapshot ? createFrom(request, snapshot, setSent, closing.signal) : call(route('create'), request));
    } finally {
      setSent(null);
    }
    announce(`Store ${request.name} created`);
    onDone();
  };
  return (
    <FormDialog
      title="Create a store"
      action="Create"
      fields={[
        { name: 'name', label: 'Name (all other fields are optional)' },
        ...fields,
        { name: 'password', label: 'Root password, which enables authentication in an empty store', isPassword: true, isOptional: true },
      ]}
      onSubmit={submit}
      onClose={onClose}
    >
      <label class="field">
        <span>Snapshot to restore</span>
        <input type="file" disabled={sent !== null} onChange={(event) => setSnapshot(event.currentTarget.files?.[0] ?? null)} />
      </label>
      {snapshot && sent !== null && <p>{sent < snapshot.size ? `Uploaded ${bytes(sent)} of ${bytes(snapshot.size)}` : 'Restoring…'}</p>}
    </FormDialog>
  );
}

export function ConfigureDialog({ store: { name, settings }, onDone, onClose }: DialogProps & { store: StoreStatus }) {
  const fields = fieldsOf(settings).map((field) => ({ ...field, isOptional: false }));
  return (
    <FormDialog
      title={`Configure ${name}`}
      action="Save"
      fields={fields}
      onSubmit={async (values) => perform(route('set'), { name, settings: changesOf(fields, values) }, `Store ${name} changed`, onDone)}
      onClose={onClose}
    />
  );
}

export function DeleteDialog({ store: { name, id }, onDone, onClose }: DialogProps & { store: StoreStatus }) {
  const submit = async ({ typed = '' }: Record<string, string>): Promise<void> => {
    if (typed.trim() !== name) {
      throw new Error(`That is not the store's name. Type ${name} to delete it.`);
    }
    await perform(route('delete'), { name, id }, `Store ${name} deleted`, onDone);
  };
  const fields = [{ name: 'typed', label: "Type the store's name to confirm" }];
  return (
    <FormDialog title={`Delete ${name}?`} action="Delete" fields={fields} onSubmit={submit} onClose={onClose}>
      <p>Its clients are disconnected immediately. You can undelete it while the server keeps its data, which by default is for a day.</p>
    </FormDialog>
  );
}
