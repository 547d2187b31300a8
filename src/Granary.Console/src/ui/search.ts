import { useEffect, useState } from 'preact/hooks';

export interface SearchText {
  typed: string;
  /** Without the trailing space that a paste or a phone's keyboard adds. */
  wanted: string;
  onInput: (typed: string) => void;
}

const kept = (): Record<string, string | undefined> => (history.state as Record<string, string> | null) ?? {};

/** The text of a search field. The entry of the browser's history keeps it, so that it is still there after Back. */
export function useSearch(name: string): SearchText {
  const [typed, onInput] = useState(kept()[name] ?? '');
  useEffect(() => {
    if ((kept()[name] ?? '') !== typed) {
      history.replaceState({ ...kept(), [name]: typed }, '');
    }
  });
  return { typed, wanted: typed.trimEnd(), onInput };
}
