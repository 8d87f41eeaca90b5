import { Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { IconPlus } from '@tabler/icons-react'
import { type FormEvent, useState } from 'react'
import { useAddCloud } from '../api/cloud-mutations.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { cloudNameProblem } from './cloud-name-problem.ts'
import { EnrollmentView } from './enrollment-view.tsx'

/** Button and dialog that register a cloud and wait for its agent. The token is discarded when the dialog closes. */
export function AddCloud() {
  const [isOpen, dialog] = useDisclosure(false)
  const add = useAddCloud()
  const close = () => {
    dialog.close()
    add.reset()
  }
  return (
    <>
      <Button leftSection={<IconPlus size={18} />} onClick={dialog.open}>
        Add a cloud
      </Button>
      <Dialog
        isOpen={isOpen}
        onClose={close}
        title={add.data === undefined ? 'Add a cloud' : `Start the agent for ${add.data.cloud.name}`}
        size="xl"
      >
        {add.data === undefined ? (
          <NameForm isPending={add.isPending} error={add.error} onSubmit={add.mutate} onCancel={close} />
        ) : (
          <EnrollmentView enrollment={add.data} onClose={close} />
        )}
      </Dialog>
    </>
  )
}

interface NameFormProps {
  readonly isPending: boolean
  readonly error: Error | null
  readonly onSubmit: (name: string) => void
  readonly onCancel: () => void
}

function NameForm({ isPending, error, onSubmit, onCancel }: NameFormProps) {
  const [name, setName] = useState('')
  const problem = cloudNameProblem(name)
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (problem === undefined) onSubmit(name)
  }
  return (
    <form onSubmit={submit}>
      <Stack>
        {error !== null && <ProblemAlert error={error} />}
        <TextInput
          label="Name"
          description="Used in cluster definitions, for example cern or my-laptop. It cannot be changed later."
          value={name}
          error={name === '' ? undefined : problem}
          onChange={(event) => setName(event.currentTarget.value.trim())}
          autoComplete="off"
          autoCapitalize="none"
          data-autofocus
        />
        <Text size="sm" c="dimmed">
          Next, you get an enrollment token for the agent. You configure the provider and credentials on the agent’s
          host. Credentials are never sent to the coordinator.
        </Text>
        <Group justify="flex-end">
          <Button variant="default" onClick={onCancel}>
            Cancel
          </Button>
          <Button type="submit" loading={isPending} disabled={problem !== undefined}>
            Add cloud
          </Button>
        </Group>
      </Stack>
    </form>
  )
}
