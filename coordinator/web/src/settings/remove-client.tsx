import { Alert, Button, Checkbox, Group, Stack, Text } from '@mantine/core'
import { formatRemainingAccess } from '@muster/clusters/deploy/sync-clusters.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { useState } from 'react'
import { type Owner, useRemovalReview, type useRemoveClient } from '../orders/owner-query.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface RemoveClientProps {
  readonly owner: Owner
  readonly client: Client
  readonly remove: ReturnType<typeof useRemoveClient>
  readonly onClose: () => void
}

/** Confirms the removal of a client, names the clusters that it changed last, and offers to replace their secrets. */
export function RemoveClient({ owner, client, remove, onClose }: RemoveClientProps) {
  const { data: review, isLoading } = useRemovalReview(owner, client.signing)
  const { lastChanged = [] } = review ?? {}
  const remaining = review && formatRemainingAccess(review)
  const [hasNewSecrets, setHasNewSecrets] = useState(false)
  return (
    <Stack>
      {remove.error !== null && <ProblemAlert error={remove.error} />}
      <Text size="sm">It will no longer be able to change your machines and clusters. They keep running.</Text>
      {lastChanged.length > 0 && (
        <Text size="sm">
          It made the latest change to {lastChanged.join(', ')}. That change stays in effect. If it was not you, deploy
          your own definition again.
        </Text>
      )}
      {remaining !== undefined && (
        <Alert color="orange" variant="light">
          {remaining}
        </Alert>
      )}
      <Checkbox
        label="Replace the secrets of my running clusters"
        description="Recommended if the device was lost or stolen. Machines will apply their contexts again."
        checked={hasNewSecrets}
        onChange={(event) => setHasNewSecrets(event.currentTarget.checked)}
      />
      <Group justify="flex-end">
        <Button variant="default" onClick={onClose}>
          Cancel
        </Button>
        <Button
          color="red.9"
          loading={remove.isPending || isLoading}
          onClick={() => remove.mutate({ signingKey: client.signing, hasNewSecrets }, { onSuccess: onClose })}
        >
          Remove
        </Button>
      </Group>
    </Stack>
  )
}
