import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError, epoch } from '../api/client';
import { Store, useStore } from './store';

const defaultInterval = 5000;

// A reload is overdue after this time plus twice the load's usual duration.
const overdueAfter = 4000;

// The pause is at least this multiple of the usual duration, so that an open page does not keep the server busy with long scans.
const pauseFactor = 4;

interface State<T> {
  value: T | null;
  error: Error | null;
  /** False during a periodic reload. */
  isLoading: boolean;
  /** Whether the last reload has failed or is overdue. */
  isStale: boolean;
}

const unloaded: State<never> = { value: null, error: null, isLoading: true, isStale: false };

export interface Loaded<T> extends State<T> {
  reload: () => void;
}

export interface LoadOptions {
  /** A change of this value causes a reload. */
  again?: unknown;
  /** The milliseconds between a response and the next request; null for a value that must not change by itself. */
  interval?: number | null;
  /** Whether the request costs the server so little that a slow response is no reason to ask less often. */
  isCheap?: boolean;
}

/** When each stale value on the page was loaded, in milliseconds since 1970. */
export const staleLoads = new Store<readonly { at: number }[]>([]);

/**
 * Loads a value and keeps it current while the page is visible. If a reload fails, the value stays and counts as stale.
 * A refusal ends the reloads until the user or the connection changes.
 * @param depends A change of these discards the value.
 */
export function useLoad<T>(
  ask: (signal: AbortSignal, before: T | null) => Promise<T>,
  depends: readonly unknown[],
  { again, interval = defaultInterval, isCheap = false }: LoadOptions = {},
): Loaded<T> {
  const [state, setState] = useState<State<T>>(unloaded);
  const [asked, setAsked] = useState(0);
  const now = useStore(epoch);
  const latestAsk = useRef(ask);
  latestAsk.current = ask;
  const last = useRef({ depends, value: null as T | null, at: 0, durations: [] as number[] });
  const hasChanged = last.current.depends.some((one, index) => one !== depends[index]);

  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    if (hasChanged) {
      last.current = { depends, value: null, at: 0, durations: [] };
    }
    const kept = last.current;
    const update = (changes: Partial<State<T>>): void => {
      if (!signal.aborted) {
        setState((before) => ({ ...before, value: kept.value, ...changes }));
      }
    };

    // One slow response comes from a stall, after which the page must be more attentive, not less.
    const usualDuration = (): number => (isCheap || kept.durations.length === 0 ? 0 : Math.min(...kept.durations));

    // Returns whether another attempt makes sense.
    const load = async (): Promise<boolean> => {
      const start = performance.now();
      const overdue = setTimeout(() => update({ isStale: true }), overdueAfter + 2 * usualDuration());
      try {
        const value = await latestAsk.current(signal, kept.value);
        signal.throwIfAborted();
        Object.assign(kept, { value, at: Date.now(), durations: [...kept.durations.slice(-1), performance.now() - start] });
        update({ error: null, isLoading: false, isStale: false });
        return true;
      } catch (error) {
        if (error instanceof ApiError && error.isDenied) {
          kept.value = null;
        }
        update({ error: error as Error, isLoading: false, isStale: true });
        return !(error instanceof ApiError && error.isRefusal);
      } finally {
        clearTimeout(overdue);
      }
    };

    update({ error: null, isLoading: true, ...(kept.value === null && { isStale: false }) });
    void (async () => {
      while (!signal.aborted && (await load()) && interval !== null) {
        await visibleAfter(Math.max(interval, Math.min(pauseFactor * usualDuration(), 12 * interval)), signal);
      }
    })();
    return () => controller.abort();
  }, [...depends, asked, now, again]);

  useEffect(() => {
    if (!state.isStale || state.value === null) {
      return undefined;
    }
    const entry = { at: last.current.at };
    staleLoads.set([...staleLoads.value, entry]);
    return () => staleLoads.set(staleLoads.value.filter((one) => one !== entry));
  }, [state.isStale, state.value]);

  // The effect runs after the first render with new dependencies, which must not show the value of the old ones.
  return { ...(hasChanged ? unloaded : state), reload: () => setAsked((count) => count + 1) };
}

// Resolves immediately on an abort, so that a closed view leaves no timer or listener behind.
function visibleAfter(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    let isDue = false;
    const check = (): void => {
      if (signal.aborted || (isDue && !document.hidden)) {
        clearTimeout(timer);
        document.removeEventListener('visibilitychange', check);
        signal.removeEventListener('abort', check);
        resolve();
      }
    };
    const timer = setTimeout(() => {
      isDue = true;
      check();
    }, milliseconds);
    document.addEventListener('visibilitychange', check);
    signal.addEventListener('abort', check);
    check();
  });
}

/** Renders once a second. */
export function useSeconds(): void {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick((count) => count + 1), 1000);
    return () => clearInterval(timer);
  }, []);
}
