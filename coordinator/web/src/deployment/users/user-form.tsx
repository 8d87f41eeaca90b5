import { Button, Checkbox, Group } from '@mantine/core'
import { useState } from 'react'
import { Form } from '../../shell/form.tsx'
import { parseUserInput, UserFields, type UserInput } from './user-fields.tsx'

/** What the form asks for. */
export interface UserValues {
  readonly name: string
  readonly keys: string[]
  /** Absent unless the box is checked, so that adding a key to an admin does not revoke sudo. */
  readonly admin?: true
}

interface UserFormProps {
  readonly isPending: boolean
  /** @param clear - empties the form */
  readonly onSubmit: (values: UserValues, clear: () => void) => void
}

const EMPTY: UserInput = { name: '', keys: '' }

/** Form that adds a user, or keys to an existing one. */
export function UserForm({ isPending, onSubmit }: UserFormProps) {
  const [input, setInput] = useState(EMPTY)
  const [isAdmin, setAdmin] = useState(false)
  const { user } = parseUserInput(input)
  const clear = () => {
    setInput(EMPTY)
    setAdmin(false)
  }
  const submit = () => {
    if (user !== undefined) onSubmit({ ...user, ...(isAdmin && { admin: true }) }, clear)
  }
  return (
    <Form onSubmit={submit} gap="xs">
      <UserFields value={input} onChange={setInput} />
      <Checkbox
        label="Admin, who can run sudo"
        checked={isAdmin}
        onChange={({ currentTarget }) => setAdmin(currentTarget.checked)}
      />
      <Group>
        <Button type="submit" variant="default" loading={isPending} disabled={user === undefined}>
          Add user
        </Button>
      </Group>
    </Form>
  )
}
