import type { Bytes } from '../api/bytes';
import { mayReadAll, type Source } from './reading';

/** The sentence for an empty list of the keys with a prefix. It holds only if the user may read all of them. */
export function NoRows({ source, prefix, text }: { source: Source; prefix: Bytes; text: string }) {
  const isReadable = mayReadAll(source.readable, prefix);
  return <p class="quiet">{isReadable ? text : 'None was found, but your roles do not permit reading all of these keys.'}</p>;
}
