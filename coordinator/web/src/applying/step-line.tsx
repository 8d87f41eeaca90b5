import { Group, Loader, Text } from '@mantine/core'
import type { ProgressStep } from '@muster/protocol/orders/owned-machine.ts'
import { IconAlertTriangle, IconCheck, IconCircleX, IconMinus } from '@tabler/icons-react'

interface StepLineProps {
  readonly phase: ProgressStep['phase']
  readonly text: string
  readonly detail?: string | undefined
}

const LABELS: Readonly<Record<ProgressStep['phase'], string>> = {
  started: 'in progress',
  done: 'done',
  skipped: 'skipped',
  'not-done': 'not done',
  failed: 'failed',
}

/** Shows one step of an apply with its status as text and as an icon. */
export function StepLine({ phase, text, detail }: StepLineProps) {
  return (
    <Group gap="xs" wrap="nowrap" align="flex-start">
      <StepIcon phase={phase} />
      <Text size="sm" className="breakable">
        {text}
        {phase !== 'done' && ` (${LABELS[phase]})`}
        {detail !== undefined && (
          <Text span size="sm" c="dimmed">
            {' '}
            {detail}
          </Text>
        )}
      </Text>
    </Group>
  )
}

function StepIcon({ phase }: { readonly phase: ProgressStep['phase'] }) {
  if (phase === 'started') return <Loader size={16} role="img" aria-label={LABELS.started} />
  if (phase === 'done') return <IconCheck size={17} color="var(--mantine-color-teal-text)" aria-label={LABELS.done} />
  if (phase === 'skipped')
    return <IconMinus size={17} color="var(--mantine-color-dimmed)" aria-label={LABELS.skipped} />
  if (phase === 'failed')
    return <IconCircleX size={17} color="var(--mantine-color-red-text)" aria-label={LABELS.failed} />
  return <IconAlertTriangle size={17} color="var(--mantine-color-orange-text)" aria-label={LABELS['not-done']} />
}
