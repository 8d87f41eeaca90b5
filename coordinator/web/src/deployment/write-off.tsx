import { Button, List, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { machineName } from '@muster/clusters/definition/slots.ts'
import type { DeployedCloud } from '@muster/protocol/wire/deployments.ts'
import { useEndDeployment } from '../api/end-deployment.ts'
import { Dialog } from '../shell/dialog.tsx'
import { TypedConfirmation } from '../shell/typed-confirmation.tsx'

interface WriteOffProps {
  readonly clusterId: string
  readonly cloud: DeployedCloud
}

/** Button and dialog for a cloud whose agent never comes back: its machines are no longer waited for. */
export function WriteOff({ clusterId, cloud: { name, machines } }: WriteOffProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const end = useEndDeployment(clusterId)
  return (
    <>
      <Button size="xs" variant="light" color="red" onClick={dialog.open} aria-label={`Abandon ${name}`}>
        Abandon…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title={`Abandon the machines in ${name}?`}>
        <TypedConfirmation
          name={name}
          action="Abandon"
          isPending={end.isPending}
          error={end.error}
          onCancel={dialog.close}
          onConfirm={() => end.mutate([name], { onSuccess: dialog.close })}
        >
          <Stack gap="xs">
            <Text size="sm">
              Continue only if the agent for {name} is permanently gone. This does not terminate its machines. Delete
              them at the provider yourself, or you will keep paying for them.
            </Text>
            {machines.length > 0 && (
              <List size="sm" className="breakable">
                {machines.map((machine) => (
                  <List.Item key={`${machineName(machine)}-${machine.generation}`}>
                    {[machineName(machine), machine.instance, ...machine.addresses]
                      .filter((part) => part !== undefined)
                      .join(', ')}
                  </List.Item>
                ))}
              </List>
            )}
          </Stack>
        </TypedConfirmation>
      </Dialog>
    </>
  )
}
