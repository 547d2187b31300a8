import { ApiError } from '../api/client';

// The server's texts are etcd's, which name no remedy. Granary's own texts do, and pass unchanged.
const explanations: [RegExp, string][] = [
  [/^permission denied$/, 'Your roles do not permit this. Ask an administrator for the permission, or sign in as another user.'],
  [/^(user name is empty|invalid auth token|revision of auth store is old)/, 'You are not signed in, or your session has ended. Sign in.'],
  [/^authentication failed, invalid user ID or password$/, 'The authentication failed. Check the user name and the password.'],
  [
    /^(request timed out|context deadline exceeded)/,
    'The request timed out, so a change may or may not have been made. Check in the Cluster view that a majority of the members runs.',
  ],
  [/^no leader$/, 'The cluster has no leader. Check in the Cluster view that a majority of the members runs.'],
  [/^leader changed$/, 'The leader changed during the request. Try again.'],
  [/^mvcc: database space exceeded$/, 'The store is full. Delete keys, then compact and disarm the alarm in the Cluster view.'],
  [/^mvcc: required revision is a future revision$/, 'The store has not reached this revision. Enter an earlier one.'],
  [/^mvcc: required revision has been compacted$/, 'This revision has been compacted. Enter a later one.'],
  [/^request is too large$|message larger than max/, 'The request is too large. Shorten the value, or raise --max-request-bytes.'],
  [/^too many requests$/, 'The server is overloaded. Try again later.'],
  [/^requested lease not found$/, 'The lease has already expired or been revoked.'],
  [/^(user|role) name already exists$/, 'This name is taken. Choose another one.'],
  [/^(user|role) name not found$/, 'The user or role no longer exists. Add it first.'],
];

/** An error as a user reads it: with its cause and its remedy. */
export function explain(error: Error): string {
  if (error instanceof ApiError) {
    return explanations.find(([pattern]) => pattern.test(error.message))?.[1] ?? error.message.replace(/^granary: /, '');
  }
  if (error.name === 'AbortError') {
    return 'This was canceled.';
  }
  const isOfBrowser = error instanceof DOMException || error instanceof TypeError || error instanceof SyntaxError;
  return isOfBrowser ? `The browser could not finish this (${error.name}). Check the connection, and try again.` : error.message;
}
