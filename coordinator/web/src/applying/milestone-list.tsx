import { Stack } from '@mantine/core'
import type { ProgressStep } from '@muster/protocol/orders/owned-machine.ts'
import { StepLine } from './step-line.tsx'

/** The final milestone, which is the outcome of the apply. */
interface LastMilestone {
  readonly phase: ProgressStep['phase']
  readonly text: string
}

/** Lists the completed preparation steps, followed by the outcome once it is known. */
export function MilestoneList({ last }: { readonly last: LastMilestone | undefined }) {
  return (
    <Stack gap={4} component="ol" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Steps">
      {['Fetched', 'Verified', 'Planned'].map((name) => (
        <li key={name}>
          <StepLine phase="done" text={name} />
        </li>
      ))}
      {last !== undefined && (
        <li>
          <StepLine phase={last.phase} text={last.text} />
        </li>
      )}
    </Stack>
  )
}
