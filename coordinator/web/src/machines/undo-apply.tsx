import { Button, Loader, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Decision, UndoView } from '@muster/protocol/wire/orders/order-messages.ts'
import { IconArrowBackUp } from '@tabler/icons-react'
import { useState } from 'react'
import { MachinePlanView } from '../plan/machine-plan-view.tsx'
import { PlanOverview } from '../plan/plan-overview.tsx'
import { isDecided, PlanPrompts } from '../plan/plan-prompts.tsx'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import type { MachineConnection } from './use-machine.ts'
import { useApplyPlan, useUndoPlan } from './use-machine.ts'

interface UndoApplyProps {
  readonly connection: MachineConnection
  readonly undo: UndoView
}

/** Button and dialog that switch a machine back to its previous context. */
export function UndoApply({ connection, undo: { context } }: UndoApplyProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const [decisions, setDecisions] = useState<readonly Decision[]>([])
  const planning = useUndoPlan(connection)
  const applying = useApplyPlan(connection)
  const plan = planning.data
  const error = planning.error ?? applying.error
  const version = context?.version === undefined ? '' : `, version ${context.version}`
  const open = () => {
    setDecisions([])
    applying.reset()
    planning.mutate()
    dialog.open()
  }
  return (
    <>
      <Button variant="default" leftSection={<IconArrowBackUp size={16} />} onClick={open}>
        Undo last apply
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Undo the last apply?" size="xl">
        <Stack>
          {error !== null && <ProblemAlert error={error} />}
          <Text size="sm">
            The machine returns to {context === undefined ? 'having no context' : `${context.name}${version}`}. Users’
            files are kept.
          </Text>
          {planning.isPending && <Loader size="sm" role="status" aria-label="Planning" />}
          {plan !== undefined && (
            <>
              <PlanOverview plan={plan} />
              <PlanPrompts plan={plan} decisions={decisions} onChange={setDecisions} />
              <MachinePlanView plan={plan} context={undefined} />
            </>
          )}
          <CancelOr onCancel={dialog.close}>
            <Button
              loading={applying.isPending}
              disabled={plan === undefined || !isDecided(plan, decisions)}
              onClick={() => plan && applying.mutate({ ticket: plan.ticket, decisions }, { onSuccess: dialog.close })}
            >
              Undo
            </Button>
          </CancelOr>
        </Stack>
      </Dialog>
    </>
  )
}
