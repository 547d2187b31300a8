import { isLost, loadSettings, settings } from '../api/client';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { useStore } from '../ui/store';

interface Health {
  health: string;
  reason?: string;
}

// It sends no token, so that it works before a sign-in and does not keep an idle session alive.
async function fetchHealth(signal: AbortSignal): Promise<Health> {
  try {
    // Another server may have taken over the address.
    await loadSettings(signal);
    return (await (await fetch('/health', { cache: 'no-store', credentials: 'omit', signal })).json()) as Health;
  } catch {
    return { health: 'false', reason: 'no response' };
  }
}

/** The name of the server that serves this page, and whether it can serve requests. */
export function ServerHealth() {
  const { name } = useStore(settings);
  const lost = useStore(isLost);
  const { value, isStale } = useLoad(fetchHealth, [], { isCheap: true });
  const reported = value && (value.health === 'true' ? 'healthy' : `unhealthy: ${value.reason?.slice(0, 40) ?? ''}`);
  const state = lost ? 'unreachable' : isStale ? 'not responding' : reported;
  return (
    <a class="server" href={link('cluster')} data-testid="server">
      <bdi>{name}</bdi>{' '}
      {state && <span class={state === 'healthy' ? 'badge good' : 'badge bad'}>{state}</span>}
    </a>
  );
}
