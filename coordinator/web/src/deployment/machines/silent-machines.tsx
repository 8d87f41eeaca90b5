import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { dataLossOfReplacement } from '@muster/clusters/operations/data-loss.ts'
import type { Cluster, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { useReplaceMachine } from '../../api/deployment-mutations.ts'
import { Dialog } from '../../shell/dialog.tsx'
import { TypedConfirmation } from '../../shell/typed-confirmation.tsx'
import { useDataConfirmation } from '../data-loss.tsx'
import type { SilentMachine } from './silent-singletons.ts'

interface SilentMachinesProps {
  readonly cluster: Cluster
  readonly deployment: Deployment
  readonly machines: readonly SilentMachine[]
}

/** Warns about singleton machines in clouds whose agent is offline. Only the owner can force their replacement. */
export function SilentMachines({ cluster, deployment, machines }: SilentMachinesProps) {
  if (machines.length === 0) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} title="Machine status unknown" role="status">
      <Stack gap="sm">
        {machines.map((machine) => (
          <Group key={`${machine.service} ${machine.cloud}`} justify="space-between" gap="sm">
            <Text size="sm" flex="1 1 220px" className="breakable">
              The agent for {machine.cloud} is offline, and <b>{machine.service}</b> may still be running there. It will
              not be replaced automatically, because running two instances at once is unsafe.
            </Text>
            <ReplaceMachine cluster={cluster} deployment={deployment} machine={machine} />
          </Group>
        ))}
      </Stack>
    </Alert>
  )
}

function ReplaceMachine({
  cluster,
  deployment,
  machine,
}: Omit<SilentMachinesProps, 'machines'> & { readonly machine: SilentMachine }) {
  const { service, cloud } = machine
  const [isOpen, dialog] = useDisclosure(false)
  const replace = useReplaceMachine(cluster.id)
  const deployed = { definition: cluster.definition, machines: deployment.machines }
  const isOld = (slot: ClusterSlot) => slot.service === service && slot.cloud === cloud
  const data = useDataConfirmation(dataLossOfReplacement(deployment, deployed, isOld))
  return (
    <>
      <Button size="xs" variant="light" color="red" onClick={dialog.open} aria-label={`Force replace ${service}`}>
        Force replace…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title={`Replace ${service}?`}>
        <TypedConfirmation
          name={service}
          action="Replace"
          isPending={replace.isPending}
          isIncomplete={!data.isGiven}
          error={replace.error}
          onCancel={dialog.close}
          onConfirm={() => replace.mutate({ service, deleteData: data.deleteData }, { onSuccess: dialog.close })}
        >
          <Text size="sm">
            Continue only if the machine in {cloud} will never run again. Check at the provider and delete it there. If
            it is still running, the cluster will have two queues and jobs may run twice. The replacement is restored
            from the latest backup.
          </Text>
          {data.warning}
        </TypedConfirmation>
      </Dialog>
    </>
  )
}
