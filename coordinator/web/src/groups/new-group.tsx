import { Button, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { IconPlus } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api } from '../api/api.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useGroupChange } from './group-queries.ts'

/** Button and dialog that create a group. */
export function NewGroup() {
  const [isOpen, dialog] = useDisclosure(false)
  return (
    <>
      <Button leftSection={<IconPlus size={18} />} onClick={dialog.open}>
        New group
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="New group">
        <GroupForm onCancel={dialog.close} />
      </Dialog>
    </>
  )
}

function GroupForm({ onCancel }: { readonly onCancel: () => void }) {
  const [name, setName] = useState('')
  const navigate = useNavigate()
  const create = useGroupChange((input: string) => api.groups.create({ name: input }))
  const isValid = /^[a-z0-9][a-z0-9._-]{0,62}$/.test(name)
  const submit = () => {
    if (isValid) create.mutate(name, { onSuccess: ({ id }) => void navigate({ to: '/groups/$id', params: { id } }) })
  }
  return (
    <Form onSubmit={submit}>
      {create.error !== null && <ProblemAlert error={create.error} />}
      <TextInput
        label="Name"
        description="Shown to others with your username as a prefix, for example alice/pool."
        value={name}
        error={name === '' || isValid ? undefined : 'Use lowercase letters, digits, dots, dashes and underscores.'}
        onChange={(event) => setName(event.currentTarget.value.trim())}
        autoComplete="off"
        autoCapitalize="none"
        data-autofocus
      />
      <Text size="sm" c="dimmed">
        Next, you can create an invitation link.
      </Text>
      <CancelOr onCancel={onCancel}>
        <Button type="submit" loading={create.isPending} disabled={!isValid}>
          Create group
        </Button>
      </CancelOr>
    </Form>
  )
}
