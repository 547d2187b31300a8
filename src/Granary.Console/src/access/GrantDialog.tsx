import { useState } from 'preact/hooks';
import { parse, prefixEnd, toBase64 } from '../api/bytes';
import type { Permission, PermissionType } from '../api/types';
import { Confirm } from '../ui/Dialog';
import { FormDialog } from '../ui/FormDialog';
import { perform } from '../ui/perform';
import { typeOf, wordsOf, type Role } from './permissions';

const aboutOne = 'this key only';
const aboutPrefix = 'all keys with this prefix';
const aboutOnwards = 'all keys from this key onward';

/** The key and the end of a permission, as a person has said it. */
function keysOf(written: string, about: string): { key: string; range_end?: string } {
  const key = parse(written);
  const start = toBase64(key === '' ? '\0' : key);
  return about === aboutOne ? { key: toBase64(key) }
    : about === aboutPrefix ? { key: start, range_end: toBase64(prefixEnd(key)) }
    : { key: start, range_end: toBase64('\0') };
}

/** Grants a permission to a role. It asks again before it grants all keys. */
export function GrantDialog({ role, onGranted, onClose }: { role: Role; onGranted: () => void; onClose: () => void }) {
  const [unconfirmed, setUnconfirmed] = useState<Permission | null>(null);
  const grant = (perm: Permission) => perform('/v3/auth/role/grant', { name: role.name, perm }, 'Permission granted', onGranted);
  const submit = async ({ type, key = '', about = '' }: Record<string, string>): Promise<boolean> => {
    if (key === '' && about === aboutOne) {
      throw new Error('A key cannot be empty. Enter the key.');
    }
    const permission = { permType: type as PermissionType, ...keysOf(key, about) };
    if (wordsOf(permission) === 'all keys') {
      setUnconfirmed(permission);
      return false;
    }
    await grant(permission);
    return true;
  };
  return (
    <>
      <FormDialog
        title={<>Grant a permission to <bdi>{role.name}</bdi></>}
        action="Grant"
        fields={[
          { name: 'type', label: 'Permission', options: ['READ', 'WRITE', 'READWRITE'] },
          { name: 'key', label: 'Key', isOptional: true },
          { name: 'about', label: 'Applies to', options: [aboutPrefix, aboutOne, aboutOnwards] },
        ]}
        onClose={onClose}
        onSubmit={submit}
      />
      {unconfirmed && (
        <Confirm
          title="Grant access to all keys?"
          action="Grant all keys"
          onClose={() => setUnconfirmed(null)}
          onConfirm={() => grant(unconfirmed).then(onClose)}
        >
          The key is empty, so every user with the role <bdi>{role.name}</bdi> gets {typeOf(unconfirmed).toLowerCase()} access to all keys.
        </Confirm>
      )}
    </>
  );
}
