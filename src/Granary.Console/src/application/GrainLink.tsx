import { show, type Bytes } from '../api/bytes';
import { link } from '../ui/route';
import { addressOf } from './states';

/** Links to the page of the grain whose state has this key. */
export function GrainLink({ state }: { state: Bytes }) {
  const address = addressOf(state);
  return (
    <a href={link(address ? 'application' : 'keys', { states: address && show(address.folder), key: show(state) })} dir="auto">
      {show(address?.grain ?? state)}
    </a>
  );
}
