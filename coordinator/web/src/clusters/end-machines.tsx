import { Button, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { countWords } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { useEndDeployment } from '../api/end-deployment.ts'
import { useDeployment } from '../deployment/use-deployment.ts'
import { Dialog } from '../shell/dialog.tsx'
import { TypedConfirmation } from '../shell/typed-confirmation.tsx'

/** Button and dialog that end the machines of a cluster and keep its definition; nothing when there are none. */
export function EndMachines({ cluster }: { readonly cluster: Cluster }) {
  const [isOpen, dialog] = useDisclosure(false)
  const { data: deployment } = useDeployment(cluster)
  const end = useEndDeployment(cluster.id)
  if (deployment?.state !== 'running') return null
  const count = deployment.clouds.reduce((sum, { machines }) => sum + machines.length, 0)
  const action = count === 0 ? 'End the deployment' : `End ${countWords(count, 'machine')}`
  return (
    <Stack gap="xs" align="flex-start">
      <Text size="sm">
        You can end all its machines and keep the definition, to deploy it again or to hand it over.
      </Text>
      <Button color="red" variant="light" onClick={dialog.open}>
        {action}
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="End all machines?">
        <TypedConfirmation
          name={cluster.name}
          action={action}
          isPending={end.isPending}
          error={end.error}
          onCancel={dialog.close}
          onConfirm={() => end.mutate([], { onSuccess: dialog.close })}
        >
          <Text size="sm">
            All machines that clouds have started for it are ended, with what is on them. The definition stays.
          </Text>
        </TypedConfirmation>
      </Dialog>
    </Stack>
  )
}
