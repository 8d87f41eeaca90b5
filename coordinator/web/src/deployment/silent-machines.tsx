import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { IconAlertTriangle } from '@tabler/icons-react'
import { useReplaceMachine } from '../api/deployment-mutations.ts'
import { Dialog } from '../shell/dialog.tsx'
import { TypedConfirmation } from '../shell/typed-confirmation.tsx'
import type { SilentMachine } from './deployment-state.ts'

interface SilentMachinesProps {
  readonly clusterId: string
  readonly machines: readonly SilentMachine[]
}

/** Machines that are the only ones of their service, in clouds whose agents do not answer: only their owner can replace them. */
export function SilentMachines({ clusterId, machines }: SilentMachinesProps) {
  if (machines.length === 0) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} title="Nobody can be asked" role="status">
      <Stack gap="sm">
        {machines.map((machine) => (
          <Group key={`${machine.service} ${machine.cloud}`} justify="space-between" gap="sm">
            <Text size="sm" flex="1 1 220px" className="breakable">
              The agent of {machine.cloud} is silent, and <b>{machine.service}</b> may still run there. It is not
              started elsewhere, since two of them would do harm.
            </Text>
            <ReplaceMachine clusterId={clusterId} machine={machine} />
          </Group>
        ))}
      </Stack>
    </Alert>
  )
}

function ReplaceMachine({ clusterId, machine }: { readonly clusterId: string; readonly machine: SilentMachine }) {
  const { service, cloud } = machine
  const [isOpen, dialog] = useDisclosure(false)
  const replace = useReplaceMachine(clusterId)
  return (
    <>
      <Button
        size="xs"
        variant="light"
        color="red"
        onClick={dialog.open}
        aria-label={`It is gone for good: replace ${service}`}
      >
        It is gone for good…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title={`Replace ${service}?`}>
        <TypedConfirmation
          name={service}
          action="Replace"
          isPending={replace.isPending}
          error={replace.error}
          onCancel={dialog.close}
          onConfirm={() => replace.mutate(service, { onSuccess: dialog.close })}
        >
          <Text size="sm">
            Do this only if the machine in {cloud} will never run again: look at the provider, and delete it there. If
            it still runs, the cluster has two queues, and jobs may run twice. The next one has the folders of the last
            copy.
          </Text>
        </TypedConfirmation>
      </Dialog>
    </>
  )
}
