import { Dialog } from './Dialog';

const keys: [string, string][] = [
  ['/', 'Go to a key or prefix'],
  ['?', 'Show this help'],
  ['1 … 8', 'Keys, Live, Leases, Locks, Cluster, Charts, Access, Usage'],
  ['9 0', 'In the default store: Streams, Stores'],
  ['a', 'Application'],
  ['↑ ↓', 'In the tree: previous or next row'],
  ['→', 'Expand a folder, or move to its first child'],
  ['←', 'Collapse a folder, or move to its parent'],
  ['← →', 'In the charts: previous or next sample'],
  ['Home End', 'First or last row'],
  ['Enter', 'Show a key, expand or collapse a folder, or load more'],
  ['Esc', 'Close a dialog'],
];

export function HelpDialog({ onClose }: { onClose: () => void }) {
  return (
    <Dialog title="Help" onClose={onClose}>
      <dl class="shortcuts">
        {keys.map(([name, meaning]) => (
          <div key={name}>
            <dt>
              <kbd>{name}</kbd>
            </dt>
            <dd>{meaning}</dd>
          </div>
        ))}
      </dl>
      <p>You can share the URL of any view. The prefix, key and revision are in the fragment after #, which the browser does not send to a server.</p>
      <p>In keys, \xNN represents a non-printable byte.</p>
    </Dialog>
  );
}
