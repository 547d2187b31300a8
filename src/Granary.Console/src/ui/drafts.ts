import { useLayoutEffect, useRef } from 'preact/hooks';

// For each open dialog with unsaved input, the function that closes it.
const drafts = new Set<() => void>();

const confirmDiscard = (): boolean => confirm('Discard your changes?');

addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault());

/** Protects a dialog's unsaved input from a navigation, a reload and a change of user. */
export function useDraft(isWritten: boolean, onClose: () => void): void {
  const close = useRef(onClose);
  close.current = onClose;

  // A layout effect ends before the navigation that can follow a successful save.
  useLayoutEffect(() => {
    const discard = (): void => close.current();
    if (isWritten) {
      drafts.add(discard);
    }
    return () => void drafts.delete(discard);
  }, [isWritten]);
}

/** Closes a dialog, but asks first if it has unsaved input. */
export function closeDraft(isWritten: boolean, onClose: () => void): void {
  if (!isWritten || confirmDiscard()) {
    onClose();
  }
}

/** Closes the dialogs with unsaved input. Returns false if the user wants to keep them. */
export function discardDrafts(): boolean {
  if (drafts.size > 0 && !confirmDiscard()) {
    return false;
  }
  drafts.forEach((discard) => discard());
  return true;
}
