import { Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconCopy } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { type FormEvent, useState } from 'react'
import { useCreateCluster } from '../api/cluster-mutations.ts'
import { cloudNameProblem } from '../clouds/cloud-name-problem.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Button and dialog that create a cluster from another user's definition. */
export function CopyCluster({ cluster }: { readonly cluster: Cluster }) {
  const [isOpen, dialog] = useDisclosure(false)
  return (
    <>
      <Button leftSection={<IconCopy size={16} />} onClick={dialog.open}>
        Create a copy…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Copy this cluster">
        <CopyForm cluster={cluster} onCancel={dialog.close} />
      </Dialog>
    </>
  )
}

function CopyForm({ cluster, onCancel }: { readonly cluster: Cluster; readonly onCancel: () => void }) {
  const [name, setName] = useState(cluster.name)
  const create = useCreateCluster()
  const navigate = useNavigate()
  const problem = cloudNameProblem(name)
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (problem !== undefined) return
    create.mutate(
      { cluster: { name, ...copyDefinition(cluster) }, origin: `${referenceOf(cluster)}@${cluster.version}` },
      { onSuccess: ({ value }) => void navigate({ to: '/clusters/$id', params: { id: value.id }, search: {} }) },
    )
  }
  return (
    <form onSubmit={submit}>
      <Stack>
        <Text size="sm">
          The copy has the same services and uses {cluster.owner}’s contexts. No machines launch yet. You choose your
          clouds when you deploy it.
        </Text>
        {create.error !== null && <ProblemAlert error={create.error} />}
        <TextInput
          label="Name"
          value={name}
          error={problem}
          onChange={(event) => setName(event.currentTarget.value.trim())}
          autoComplete="off"
          autoCapitalize="none"
          data-autofocus
        />
        <Group justify="flex-end">
          <Button variant="default" onClick={onCancel}>
            Cancel
          </Button>
          <Button type="submit" loading={create.isPending} disabled={problem !== undefined}>
            Create cluster
          </Button>
        </Group>
      </Stack>
    </form>
  )
}
