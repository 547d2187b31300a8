import { useEffect, useState } from 'preact/hooks';
import { isLost } from '../api/client';
import { announce } from './Announcer';
import { staleLoads } from './load';
import { useStore } from './store';

/** Says so whenever the page does not show the current state. */
export function Banner() {
  const lost = useStore(isLost);
  const stale = useStore(staleLoads);
  const [wasLost, setWasLost] = useState(false);
  useEffect(() => {
    if (lost) {
      setWasLost(true);
    } else if (wasLost) {
      announce('Reconnected to the server');
    }
  }, [lost]);
  if (!lost && stale.length === 0) {
    return null;
  }
  const oldest = new Date(Math.min(...stale.map(({ at }) => at)));
  return (
    <p class="banner" role="alert">
      {lost
        ? 'The connection to the server was lost. Reconnecting automatically…'
        : `This page is out of date: the server has not updated all of it since ${oldest.toLocaleTimeString('en', { hourCycle: 'h23' })}.`}
    </p>
  );
}
