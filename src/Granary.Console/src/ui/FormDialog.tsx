import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Dialog, Failure, useAction } from './Dialog';
import { closeDraft } from './drafts';

export interface FormField {
  name: string;
  label: string;
  isPassword?: boolean;
  /** Choose one of these. */
  options?: readonly string[];
  isOptional?: boolean;
  initial?: string;
}

interface FormDialogProps {
  title: ComponentChildren;
  action: string;
  fields: readonly FormField[];
  /** Shown below the fields. */
  children?: ComponentChildren;
  /** Returns false to keep the dialog open. */
  onSubmit: (values: Record<string, string>) => Promise<boolean | void>;
  onClose: () => void;
}

/** Asks for a few words, and does something with them. */
export function FormDialog({ title, action, fields: given, children, onSubmit, onClose }: FormDialogProps) {
  const fields = given.flatMap((one) => (one.isPassword ? [one, { ...one, name: `${one.name} again`, label: 'Repeat it' }] : [one]));
  const [values, setValues] = useState<Record<string, string>>(() => Object.fromEntries(fields.map(({ name, options, initial }) => [name, initial ?? options?.[0] ?? ''])));
  const { run, isBusy, error } = useAction(async () => {
    if (given.some(({ name, isPassword }) => isPassword && values[name] !== values[`${name} again`])) {
      throw new Error('The two passwords differ. Type both again.');
    }
    return onSubmit(values);
  }, onClose);
  const set = (name: string, value: string): void => setValues((before) => ({ ...before, [name]: value }));
  const isWritten = fields.some(({ name, options, initial = '' }) => !options && values[name] !== initial);
  return (
    <Dialog title={title} onClose={onClose} isWritten={isWritten}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          run();
        }}
      >
        {fields.map(({ name, label, isPassword, options, isOptional }) => (
          <label key={name} class="field">
            <span>{label}</span>
            {options ? (
              <select value={values[name]} onChange={(event) => set(name, event.currentTarget.value)}>
                {options.map((option) => (
                  <option key={option}>{option}</option>
                ))}
              </select>
            ) : (
              <Written
                isPassword={isPassword ?? false}
                required={!isOptional}
                readOnly={isBusy}
                value={values[name]!}
                onInput={(value) => set(name, value)}
              />
            )}
          </label>
        ))}
        {children}
        <Failure error={error} />
        <footer>
          <button type="button" onClick={() => closeDraft(isWritten, onClose)}>
            Cancel
          </button>
          <button type="submit" class="primary" disabled={isBusy}>
            {action}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}

interface WrittenProps {
  isPassword: boolean;
  required: boolean;
  readOnly: boolean;
  value: string;
  onInput: (value: string) => void;
}

function Written({ isPassword, required, readOnly, value, onInput }: WrittenProps) {
  const common = { required, readOnly, value, onInput: (event: { currentTarget: HTMLInputElement }) => onInput(event.currentTarget.value) };
  return isPassword ? <input type="password" autocomplete="new-password" {...common} /> : <input type="text" autocomplete="off" spellcheck={false} {...common} />;
}
