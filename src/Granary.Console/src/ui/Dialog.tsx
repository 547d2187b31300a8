import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { closeDraft, useDraft } from './drafts';
import { explain } from './explain';

interface DialogProps {
  title: ComponentChildren;
  children: ComponentChildren;
  onClose: () => void;
  isWide?: boolean;
  /** Whether something was written that would be lost: then leaving asks first. */
  isWritten?: boolean;
}

/** A dialog of the browser's own: it keeps the focus inside, and Escape ends it. */
export function Dialog({ title, children, onClose, isWide, isWritten = false }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useEffect(() => {
    const before = document.activeElement;
    element.current!.showModal();
    return () => before instanceof HTMLElement && before.focus();
  }, []);
  useDraft(isWritten, onClose);
  const leave = (event: Event): void => {
    event.preventDefault();
    closeDraft(isWritten, onClose);
  };
  return (
    <dialog
      ref={element}
      class={isWide ? 'dialog wide' : 'dialog'}
      aria-labelledby={id}
      // By the key itself: a browser asks by the event below only once.
      onKeyDown={(event) => event.key === 'Escape' && !event.isComposing && leave(event)}
      onCancel={leave}
      onClose={onClose}
    >
      <header>
        <h2 id={id}>{title}</h2>
        <button type="button" class="plain" aria-label="Close" onClick={leave}>
          ✕
        </button>
      </header>
      {children}
    </dialog>
  );
}

interface ConfirmProps {
  title: ComponentChildren;
  /** What happens, in a sentence. */
  children: ComponentChildren;
  action: string;
  /** What is to be seen while it is done. */
  progress?: ComponentChildren;
  isDisabled?: boolean;
  onConfirm: () => Promise<void>;
  onClose: () => void;
}

export function Confirm({ title, children, action, progress, isDisabled = false, onConfirm, onClose }: ConfirmProps) {
  const { run, isBusy, error } = useAction(onConfirm, onClose);
  return (
    <Dialog title={title} onClose={onClose}>
      <p>{children}</p>
      {isBusy && progress}
      <Failure error={error} />
      <footer>
        <button type="button" onClick={onClose}>
          {isBusy && progress ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="danger" disabled={isBusy || isDisabled} onClick={run}>
          {isBusy ? 'Working…' : action}
        </button>
      </footer>
    </Dialog>
  );
}

export const Failure = ({ error }: { error: Error | null }) =>
  error && (
    <p class="failure" role="alert">
      {explain(error)}
    </p>
  );

/**
 * Something that a button does: one at a time, and what went wrong.
 * @param action Returns false if there is more to be done by a person.
 * @param onDone Called when it is done, unless a person has left meanwhile: what they see then is something else.
 */
export function useAction(action: () => Promise<boolean | void>, onDone: () => void = () => {}): { run: () => void; isBusy: boolean; error: Error | null } {
  const [state, setState] = useState<{ isBusy: boolean; error: Error | null }>({ isBusy: false, error: null });
  const isHere = useRef(true);
  useEffect(() => () => void (isHere.current = false), []);
  const run = (): void => {
    if (!state.isBusy) {
      setState({ isBusy: true, error: null });
      action().then(
        (isDone) => {
          setState({ isBusy: false, error: null });
          if (isDone !== false && isHere.current) {
            onDone();
          }
        },
        (error: Error) => setState({ isBusy: false, error }),
      );
    }
  };
  return { run, ...state };
}
