import { useState } from 'preact/hooks';
import type { Permission } from '../api/types';
import { Confirm } from '../ui/Dialog';
import { FormDialog } from '../ui/FormDialog';
import { perform } from '../ui/perform';
import { GrantDialog } from './GrantDialog';
import { rootRole, typeOf, wordsOf, type Role } from './permissions';

type Asked = { what: 'add' } | { what: 'grant' | 'delete'; role: Role } | { what: 'revoke'; role: Role; permission: Permission };

interface RolesPanelProps {
  roles: Role[];
  canEdit: boolean;
  onChanged: () => void;
}

export function RolesPanel({ roles, canEdit, onChanged }: RolesPanelProps) {
  const [asked, setAsked] = useState<Asked | null>(null);
  const close = (): void => setAsked(null);
  const send = (path: string, request: object, said: string): Promise<void> => perform(path, request, said, onChanged);
  return (
    <section aria-labelledby="roles">
      <div class="bar">
        <h3 id="roles">Roles</h3>
        {canEdit && (
          <button type="button" class="small" onClick={() => setAsked({ what: 'add' })}>
            Add role
          </button>
        )}
      </div>
      {roles.length === 0 && <p class="quiet">There are no roles.</p>}
      <ul class="list">
        {roles.map((role) => (
          <li key={role.name}>
            <strong>
              <bdi>{role.name}</bdi>
            </strong>
            {role.name === rootRole && <span class="quiet">full access</span>}
            {role.permissions.map((permission, index) => (
              <span key={index} class="chip">
                {typeOf(permission).toLowerCase()} <bdi>{wordsOf(permission)}</bdi>
                {canEdit && (
                  <button
                    type="button"
                    class="plain"
                    aria-label={`Revoke from ${role.name}: ${wordsOf(permission)}`}
                    onClick={() => setAsked({ what: 'revoke', role, permission })}
                  >
                    ✕
                  </button>
                )}
              </span>
            ))}
            {canEdit && (
              <>
                <span class="spread" />
                {role.name !== rootRole && (
                  <button type="button" class="small" onClick={() => setAsked({ what: 'grant', role })}>
                    Grant permission
                  </button>
                )}
                <button type="button" class="small danger" aria-label={`Delete the role ${role.name}`} onClick={() => setAsked({ what: 'delete', role })}>
                  Delete
                </button>
              </>
            )}
          </li>
        ))}
      </ul>
      {asked?.what === 'add' && (
        <FormDialog
          title="Add a role"
          action="Add"
          fields={[{ name: 'name', label: 'Name' }]}
          onClose={close}
          onSubmit={({ name }) => send('/v3/auth/role/add', { name }, 'Role added')}
        />
      )}
      {asked?.what === 'grant' && <GrantDialog role={asked.role} onGranted={onChanged} onClose={close} />}
      {asked?.what === 'revoke' && (
        <Confirm
          title={<>Revoke a permission from <bdi>{asked.role.name}</bdi>?</>}
          action="Revoke"
          onClose={close}
          onConfirm={() =>
            send('/v3/auth/role/revoke', { role: asked.role.name, key: asked.permission.key, range_end: asked.permission.range_end }, 'Permission revoked')
          }
        >
          {typeOf(asked.permission).toLowerCase()} of <bdi>{wordsOf(asked.permission)}</bdi>
        </Confirm>
      )}
      {asked?.what === 'delete' && (
        <Confirm
          title={<>Delete the role <bdi>{asked.role.name}</bdi>?</>}
          action="Delete"
          onClose={close}
          onConfirm={() => send('/v3/auth/role/delete', { role: asked.role.name }, 'Role deleted')}
        >
          Users with this role will lose its permissions.
        </Confirm>
      )}
    </section>
  );
}
