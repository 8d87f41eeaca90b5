import { Alert, Button, Checkbox, Code, List, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { UndoView, View } from '@muster/protocol/wire/machines/order-messages.ts'
import { IconArrowBackUp, IconHistoryOff } from '@tabler/icons-react'
import { useState } from 'react'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { type MachineConnection, useUndo } from './use-machine.ts'

interface UndoApplyProps {
  readonly connection: MachineConnection
  readonly view: View
  readonly undo: UndoView
}

/** Button and dialog that undo the last apply. */
export function UndoApply({ connection, view, undo }: UndoApplyProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const [isForced, setForced] = useState(false)
  const takeBack = useUndo(connection)
  const { context, paths, packages, irreversible, changedSince } = undo
  const before =
    context === undefined
      ? 'it had no context'
      : `it had ${context.name}${context.version === undefined ? '' : `, version ${context.version}`}`
  return (
    <>
      <Button variant="default" leftSection={<IconArrowBackUp size={16} />} onClick={dialog.open}>
        Undo last apply
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Undo the last apply?">
        <Stack>
          {takeBack.error !== null && <ProblemAlert error={takeBack.error} />}
          <Text size="sm">
            The machine is restored to its previous state, when {before}. {formatCount(paths.length, 'file')} will be
            restored or removed.
          </Text>
          {packages !== undefined && packages.removed.length > 0 && (
            <Text size="sm">
              {formatCount(packages.removed.length, 'package')} that the apply installed will be removed, unless other
              software needs them. Their configuration and data are kept.
            </Text>
          )}
          {packages !== undefined && packages.reinstalled.length > 0 && (
            <Text size="sm">These packages will be installed again: {packages.reinstalled.join(', ')}.</Text>
          )}
          {irreversible.length > 0 && (
            <Alert color="orange" variant="light" icon={<IconHistoryOff />} title="Cannot be undone">
              <List size="sm">
                {irreversible.map((what) => (
                  <List.Item key={what}>{what}</List.Item>
                ))}
              </List>
            </Alert>
          )}
          {changedSince.length > 0 && (
            <Stack gap="xs">
              <Text size="sm">Changed on the machine since the apply:</Text>
              <Code block className="breakable">
                {changedSince.join('\n')}
              </Code>
              <Checkbox
                label="Restore these files too, and save a copy of each on the machine"
                checked={isForced}
                onChange={(event) => setForced(event.currentTarget.checked)}
              />
            </Stack>
          )}
          <CancelOr onCancel={dialog.close}>
            <Button
              loading={takeBack.isPending}
              disabled={changedSince.length > 0 && !isForced}
              onClick={() => takeBack.mutate({ ticket: view.ticket, isForced }, { onSuccess: dialog.close })}
            >
              Undo
            </Button>
          </CancelOr>
        </Stack>
      </Dialog>
    </>
  )
}
