import { isLost, settings } from '../api/client';
import { usePolled } from '../ui/load';
import { link } from '../ui/route';
import { useStore } from '../ui/store';

const pollInterval = 10_000;

interface Health {
  health: string;
  reason?: string;
}

// It sends no token, so that it works before a sign-in and does not keep an idle session alive.
async function fetchHealth(signal: AbortSignal): Promise<Health> {
  try {
    return (await (await fetch('/health', { cache: 'no-store', credentials: 'omit', signal })).json()) as Health;
  } catch {
    return { health: 'false', reason: 'no response' };
  }
}

/** The name of the server that serves this page, and whether it can serve requests. */
export function ServerHealth() {
  const { name } = useStore(settings);
  const lost = useStore(isLost);
  const { value } = usePolled<Health>((_, signal) => fetchHealth(signal), pollInterval);
  const isHealthy = !lost && value?.health === 'true';
  return (
    <a class="server" href={link('cluster')} data-testid="server">
      <bdi>{name}</bdi>{' '}
      {(value || lost) && (
        <span class={isHealthy ? 'badge good' : 'badge bad'}>{isHealthy ? 'healthy' : lost ? 'unreachable' : `unhealthy: ${value?.reason?.slice(0, 40) ?? ''}`}</span>
      )}
    </a>
  );
}
