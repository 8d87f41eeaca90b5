import { Stack, Switch } from '@mantine/core'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { useSwitchCloud } from '../api/cloud-mutations.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface CloudSwitchProps {
  readonly cloud: Cloud
  /** Omits the visible label, for use in a table column. @default false */
  readonly isCompact?: boolean
}

/** Switch that enables or disables launches in a cloud. It updates optimistically. */
export function CloudSwitch({ cloud, isCompact = false }: CloudSwitchProps) {
  const change = useSwitchCloud(cloud.id)
  const labels = isCompact
    ? { 'aria-label': `Launch machines in ${cloud.name}` }
    : {
        label: 'Launch machines here',
        description: 'Turn off to stop new launches. Running machines are not affected.',
      }
  return (
    <Stack gap="xs">
      <Switch
        {...labels}
        checked={change.isPending ? change.variables : cloud.isEnabled}
        onChange={(event) => change.mutate(event.currentTarget.checked)}
      />
      {change.error !== null && <ProblemAlert error={change.error} />}
    </Stack>
  )
}
