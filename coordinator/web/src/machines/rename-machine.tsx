import { Button, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconPencil } from '@tabler/icons-react'
import { useState } from 'react'
import { useRenameMachine } from '../api/machine-mutations.ts'
import { nameProblem } from '../contexts/name-problem.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Button and dialog that rename a machine. */
export function RenameMachine({ machine, etag }: { readonly machine: Machine; readonly etag: string }) {
  const [isOpen, dialog] = useDisclosure(false)
  const [name, setName] = useState(machine.name)
  const rename = useRenameMachine()
  const problem = nameProblem(name)
  const open = () => {
    setName(machine.name)
    rename.reset()
    dialog.open()
  }
  const submit = () => {
    if (problem === undefined) rename.mutate({ id: machine.id, etag, name: name.trim() }, { onSuccess: dialog.close })
  }
  return (
    <>
      <Button variant="default" leftSection={<IconPencil size={16} />} onClick={open}>
        Rename
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Rename this machine">
        <Form onSubmit={submit}>
          {rename.error !== null && <ProblemAlert error={rename.error} />}
          <TextInput
            label="Name"
            value={name}
            error={problem}
            onChange={(event) => setName(event.currentTarget.value)}
            data-autofocus
          />
          <CancelOr onCancel={dialog.close}>
            <Button type="submit" loading={rename.isPending} disabled={problem !== undefined}>
              Rename
            </Button>
          </CancelOr>
        </Form>
      </Dialog>
    </>
  )
}
