import { show, type Bytes } from '../api/bytes';
import { link } from '../ui/route';
import { grainNameOf, type Model } from './model';
import { addressOf } from './states';

/** Links to the page of the grain whose state has this key. */
export function GrainLink({ state, model }: { state: Bytes; model: Model }) {
  const address = addressOf(state);
  return (
    <a href={link(address ? 'application' : 'keys', { states: address && show(address.folder), key: show(state) })} dir="auto">
      {address ? grainNameOf(model, address.grain) : show(state)}
    </a>
  );
}
