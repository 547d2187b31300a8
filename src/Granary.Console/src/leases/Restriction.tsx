import { number } from '../ui/format';
import { maxSearchedKeys, type LeaseList } from './scan';

/** Says what a restricted user does not see. */
export const Restriction = ({ list }: { list: LeaseList }) =>
  list.readableKeys && (
    <p class="notice">
      This page covers only the {list.isComplete ? '' : `first ${number(maxSearchedKeys)} `}keys that you may read, and their leases.
    </p>
  );
