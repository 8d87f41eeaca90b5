import { Button, Checkbox, Fieldset, Group, Stack } from '@mantine/core'
import type { ClusterUser } from '@muster/protocol/wire/clusters/users.ts'
import { useState } from 'react'
import { parseUserInput, UserFields, type UserInput } from '../../../deployment/users/user-fields.tsx'
import { type EditableForm, FormSection } from './fields.tsx'

/** Stands in for text that is not a public key. It may be a private one, which must not reach the stored draft. */
const INVALID_KEY = 'invalid key'

/** The people who can log in, with their keys. */
export function UserSection({ form }: { readonly form: EditableForm }) {
  const { users = [] } = form.values
  // Users have no stable identity, so removing one resets the fields of all.
  const rows = users.map((user, index) => ({ user, index, key: `${index} of ${users.length}` }))
  return (
    <FormSection title="Users" lead="Who can log in with ssh. You can add more people later.">
      {rows.map(({ key, ...row }) => (
        <UserRow key={key} form={form} {...row} />
      ))}
      <Group>
        <Button size="xs" variant="default" onClick={() => form.set(['users', users.length], { name: '' })}>
          Add a user
        </Button>
      </Group>
    </FormSection>
  )
}

interface UserRowProps {
  readonly form: EditableForm
  readonly user: ClusterUser
  readonly index: number
}

function UserRow({ form, user, index }: UserRowProps) {
  const path = ['users', index]
  const [typedKeys, setTypedKeys] = useState(user.keys?.join('\n') ?? '')
  const change = (input: UserInput) => {
    if (input.keys === typedKeys) return form.set([...path, 'name'], input.name.trim())
    setTypedKeys(input.keys)
    const { keys, keysError, hasKeys } = parseUserInput(input)
    const stored = keysError === undefined ? keys : [INVALID_KEY]
    form.set([...path, 'keys'], hasKeys ? stored : undefined)
  }
  return (
    <Fieldset legend={`User ${index + 1}`} p="sm" bg="transparent">
      <Stack gap="xs">
        <UserFields
          value={{ name: user.name, keys: typedKeys }}
          nameError={user.name === '' ? undefined : form.errorAt([...path, 'name'])}
          onChange={change}
        />
        <Group justify="space-between">
          <Checkbox
            label="Admin, who can run sudo"
            checked={user.admin === true}
            onChange={({ currentTarget }) => form.set([...path, 'admin'], currentTarget.checked)}
          />
          <Button size="xs" variant="default" onClick={() => form.set(path, undefined)}>
            Remove
          </Button>
        </Group>
      </Stack>
    </Fieldset>
  )
}
