import { Alert, Stack, Text } from '@mantine/core'
import { IconKey } from '@tabler/icons-react'
import { LinkButton } from '../shell/link-button.tsx'
import { useOwner } from './owner-query.ts'

/** Explains up front that an unlinked browser cannot change a cluster. Renders nothing in a linked one. */
export function LinkNotice() {
  const { data: owner } = useOwner()
  if (owner?.isKnown !== false) return null
  return (
    <Alert color="blue" variant="light" icon={<IconKey />} title="Link this browser to make changes">
      <Stack gap="xs" align="flex-start">
        <Text size="sm">
          Changes to a cluster are signed by one of your linked browsers or CLIs. Until you link this one, it can only
          view the cluster.
        </Text>
        <LinkButton />
      </Stack>
    </Alert>
  )
}
