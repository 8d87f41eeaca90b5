import { Group, Paper, Stack, Text } from '@mantine/core'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { DeployedCloud, Deployment } from '@muster/protocol/wire/deployments.ts'
import { IconCheck, IconHourglass, IconMinus, IconWifiOff } from '@tabler/icons-react'
import { AgeText } from '../shell/age-text.tsx'
import { type EndingState, endingStateOf } from './left-machines.ts'
import { WriteOff } from './write-off.tsx'

const LOOKS: Readonly<Record<EndingState, { readonly color: string; readonly icon: typeof IconCheck }>> = {
  gone: { color: 'teal', icon: IconCheck },
  waiting: { color: 'blue', icon: IconHourglass },
  silent: { color: 'yellow', icon: IconWifiOff },
  'written-off': { color: 'gray', icon: IconMinus },
}

interface EndingCloudsProps {
  readonly clusterId: string
  readonly deployment: Deployment
}

/** What may still run where, until every cloud has confirmed that nothing is left. */
export function EndingClouds({ clusterId, deployment }: EndingCloudsProps) {
  if (deployment.clouds.length === 0) return null
  return (
    <Paper withBorder p="md">
      <Stack gap="sm" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Remaining machines">
        {deployment.clouds.map((cloud) => {
          const state = endingStateOf(cloud)
          const { color, icon: Icon } = LOOKS[state]
          return (
            <Group key={cloud.name} component="li" justify="space-between" gap="sm">
              <Group gap={8} wrap="nowrap" align="flex-start" flex="1 1 220px">
                <Icon
                  size={16}
                  color={`var(--mantine-color-${color}-text)`}
                  aria-hidden
                  style={{ flexShrink: 0, marginTop: 2 }}
                />
                <Text size="sm" component="div" className="breakable">
                  <b>{cloud.name}</b>: <Left cloud={cloud} state={state} />
                </Text>
              </Group>
              {state === 'silent' && <WriteOff clusterId={clusterId} cloud={cloud} />}
            </Group>
          )
        })}
      </Stack>
    </Paper>
  )
}

function Left({ cloud, state }: { readonly cloud: DeployedCloud; readonly state: EndingState }) {
  const { machines, seenAt } = cloud
  const left = formatCount(machines.length, 'machine')
  if (state === 'gone') return 'all machines terminated.'
  if (state === 'written-off') return 'abandoned. Delete any remaining machines at the provider.'
  if (state === 'waiting') return machines.length === 0 ? 'waiting for the cloud to confirm.' : `${left} left.`
  return (
    <>
      {machines.length === 0 ? 'machines' : left} may still be running. The agent is offline
      {seenAt !== undefined && (
        <>
          , last seen <AgeText at={seenAt} />
        </>
      )}
      .
    </>
  )
}
