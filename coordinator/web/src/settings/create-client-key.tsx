import { Button, Code, Group, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { useState } from 'react'
import { type Owner, useCreateClientKey } from '../orders/owner-query.ts'
import { Dialog } from '../shell/dialog.tsx'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { ShownOnce } from '../shell/shown-once.tsx'

/** Button and dialog that create a client key, for recovery or for a CI job. The key is discarded when the dialog closes. */
export function CreateClientKey({ owner }: { readonly owner: Owner }) {
  const [isOpen, dialog] = useDisclosure(false)
  const [name, setName] = useState('recovery')
  const create = useCreateClientKey(owner)
  const close = () => {
    dialog.close()
    create.reset()
  }
  const submit = () => {
    create.mutate(name.trim())
  }
  return (
    <Group>
      <Button variant="default" onClick={dialog.open}>
        Create a recovery or CI key
      </Button>
      <Dialog isOpen={isOpen} onClose={close} title="Create a client key">
        {create.data === undefined ? (
          <Form onSubmit={submit}>
            {create.error !== null && <ProblemAlert error={create.error} />}
            <Text size="sm">
              Together with a token or your password, the key can change all your machines and clusters.
            </Text>
            <TextInput
              label="Key name"
              value={name}
              maxLength={100}
              onChange={(event) => setName(event.currentTarget.value.replaceAll(/[@/]/g, ''))}
              data-autofocus
            />
            <Group justify="flex-end">
              <Button type="submit" loading={create.isPending} disabled={name.trim() === ''}>
                Create key
              </Button>
            </Group>
          </Form>
        ) : (
          <ShownOnce
            secret={create.data.reveal()}
            label="Client key"
            advice="The coordinator has no copy."
            onClose={close}
          >
            <Text size="sm">
              For recovery, keep it offline. For a CI job, set it as <Code>MUSTER_CLIENT_KEY</Code>.
            </Text>
          </ShownOnce>
        )}
      </Dialog>
    </Group>
  )
}
