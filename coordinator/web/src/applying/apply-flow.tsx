import { Button, Paper, Stack, Text } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { connectionTo } from '../machines/use-machine.ts'
import type { Owner } from '../orders/owner-query.ts'
import { ActionBar } from '../shell/action-bar.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { ApplyProgress } from './apply-progress.tsx'
import { ApplyResult } from './apply-result.tsx'
import type { ApplyState } from './apply-state.ts'
import { ContextChoiceForm, type InitialContext } from './context-choice-form.tsx'
import { MachinePlanCard } from './machine-plan-card.tsx'
import { ParameterForm } from './parameter-form.tsx'
import { Steps } from './steps.tsx'
import { useApplying } from './use-applying.ts'

interface ApplyFlowProps {
  readonly owner: Owner
  readonly machine: Machine
  readonly initial: InitialContext
  /** Whether the plan also restores what has changed on the machine. */
  readonly isRepair: boolean
  /** What else the machine could be used for. It is shown while she chooses a context. */
  readonly alternative: ReactNode
  /** Called with the selected context, so that the page can keep it in the URL. */
  readonly onProposed: (initial: InitialContext) => void
}

const POSITION: Readonly<Record<ApplyState['step'], number>> = {
  context: 0,
  parameters: 0,
  planning: 0,
  plan: 1,
  applying: 2,
  finished: 3,
  stopped: -1,
}

/** Wizard that takes the user from choosing a context to applying it on a machine. */
export function ApplyFlow({ owner, machine, initial, isRepair, alternative, onProposed }: ApplyFlowProps) {
  const [state, actions] = useApplying(owner, machine, isRepair)
  const filling = fillingOf(state)
  return (
    <Stack>
      <Steps label="Steps" names={['Context', 'Changes', 'Apply']} position={POSITION[state.step]} />
      {filling !== undefined && (
        <ParameterForm
          state={filling}
          onFilledIn={(parameters) => actions.propose({ ...filling.choice, parameters })}
          onBack={() => {
            onProposed({ id: filling.choice.id, version: undefined })
            actions.restart()
          }}
        />
      )}
      {(state.step === 'context' || state.step === 'planning') && filling === undefined && (
        <ContextChoiceForm
          initial={initial}
          present={machine.status.context?.id}
          refusal={state.step === 'context' ? state.refusal : undefined}
          isPending={state.step === 'planning'}
          onPropose={(choice) => {
            onProposed({ id: choice.id, version: choice.version })
            actions.propose(choice)
          }}
        />
      )}
      {state.step === 'context' && alternative}
      {state.step === 'plan' && (
        <MachinePlanCard
          machine={machine.name}
          state={state}
          onApprove={actions.approve}
          onChange={() => actions.change(state.choice, state.plan.parameters ?? [])}
          onBack={() => {
            onProposed({ id: state.choice.id, version: undefined })
            actions.restart()
          }}
        />
      )}
      {state.step === 'applying' && <ApplyProgress state={state} connection={connectionTo(owner, machine)} />}
      {state.step === 'finished' && <ApplyResult machine={machine} state={state} />}
      {state.step === 'stopped' && <Stopped machine={machine} error={state.error} onRestart={actions.restart} />}
    </Stack>
  )
}

/**
 * Returns the state if the parameter form should be shown. The form stays visible while the machine plans with its
 * values.
 */
function fillingOf(state: ApplyState): Extract<ApplyState, { step: 'parameters' | 'planning' }> | undefined {
  if (state.step === 'parameters') return state
  return state.step === 'planning' && state.choice.parameters !== undefined ? state : undefined
}

interface StoppedProps {
  readonly machine: Machine
  readonly error: unknown
  readonly onRestart: () => void
}

function Stopped({ machine, error, onRestart }: StoppedProps) {
  return (
    <Paper withBorder p={{ base: 'md', sm: 'xl' }}>
      <Stack>
        <ProblemAlert error={error} />
        <Text size="sm">
          If the apply had already started, the machine completes it or rolls it back automatically. Check the machine’s
          page for the result.
        </Text>
        <ActionBar>
          <Button
            variant="default"
            renderRoot={(props) => <Link to="/machines/$id" params={{ id: machine.id }} {...props} />}
          >
            View machine
          </Button>
          <Button onClick={onRestart}>Start over</Button>
        </ActionBar>
      </Stack>
    </Paper>
  )
}
