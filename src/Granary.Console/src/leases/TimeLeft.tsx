import { secondsLeft, type Lease } from '../api/keys';
import { duration } from '../ui/format';
import { useSeconds } from '../ui/load';

/** How often a lease is read again, in milliseconds. It is the shortest usual TTL. */
export const leaseInterval = 2000;

/** Counts down by the page's clock. Only the server knows whether a lease that reaches zero has been renewed. */
export function TimeLeft({ lease }: { lease: Lease }) {
  useSeconds();
  if (lease.remaining < 0) {
    return <span>expired or revoked</span>;
  }
  const left = Math.max(0, secondsLeft(lease));
  return (
    <span class="time-left">
      <progress max={lease.granted} value={left} aria-label="Time remaining" /> {left > 0 ? duration(left) : 'checking…'}
    </span>
  );
}
