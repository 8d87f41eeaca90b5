import { Stack, Switch } from '@mantine/core'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { useSwitchCloud } from '../api/cloud-mutations.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface CloudSwitchProps {
  readonly cloud: Cloud
  /** In a table, whose heading says what it is. @default false */
  readonly isCompact?: boolean
}

/** Lets a cloud start new machines, or not. It shows what is wished at once. */
export function CloudSwitch({ cloud, isCompact = false }: CloudSwitchProps) {
  const change = useSwitchCloud(cloud.id)
  const words = isCompact
    ? { 'aria-label': `Launch machines in ${cloud.name}` }
    : {
        label: 'Launch machines here',
        description: 'Turn off to stop new launches. Running machines are not affected.',
      }
  return (
    <Stack gap="xs">
      <Switch
        {...words}
        checked={change.isPending ? change.variables : cloud.isEnabled}
        onChange={(event) => change.mutate(event.currentTarget.checked)}
      />
      {change.error !== null && <ProblemAlert error={change.error} />}
    </Stack>
  )
}
