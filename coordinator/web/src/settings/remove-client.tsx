import { Alert, Button, Checkbox, Stack, Text } from '@mantine/core'
import { formatReviewedList } from '@muster/clusters/deploy/access-lists.ts'
import { formatPairedMachines, formatRemainingAccess } from '@muster/clusters/deploy/sync-clusters.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { useState } from 'react'
import { type Owner, useRemovalReview, type useRemoveClient } from '../orders/owner-query.ts'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface RemoveClientProps {
  readonly owner: Owner
  readonly client: Client
  readonly remove: ReturnType<typeof useRemoveClient>
  readonly onClose: () => void
}

/** Confirms the removal of a client, shows what it has signed, and offers to replace the clusters' secrets. */
export function RemoveClient({ owner, client, remove, onClose }: RemoveClientProps) {
  const { data: review, error, isLoading } = useRemovalReview(owner, client.signing)
  const { lastChanged = [], accessLists = [] } = review ?? {}
  const paired = review && formatPairedMachines(review)
  const remaining = review && formatRemainingAccess(review)
  const [hasNewSecrets, setHasNewSecrets] = useState(false)
  const [keepsGuests, setKeepsGuests] = useState(true)
  const approvedLists = keepsGuests ? accessLists : []
  return (
    <Stack>
      {error !== null && <ProblemAlert error={error} title="Could not check what it has signed" />}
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
      {paired !== undefined && <Text size="sm">{paired}</Text>}
      {accessLists.length > 0 && (
        <Stack gap="xs">
          <Text size="sm">
            It signed these access lists. If it was stolen, it may have added users or raised their limits:
          </Text>
          {accessLists.map((list) => (
            <Text key={JSON.stringify(list.draft)} size="sm" pl="md" className="breakable">
              {formatReviewedList(list)}
            </Text>
          ))}
          <Checkbox
            label="Keep these users"
            description="Otherwise the lists are suspended until you sign them again. Guests of a cloud lose their machines after an hour."
            checked={keepsGuests}
            onChange={(event) => setKeepsGuests(event.currentTarget.checked)}
          />
        </Stack>
      )}
      <Checkbox
        label="Replace the secrets of my running clusters"
        description="Recommended if the device was lost or stolen. Machines will apply their contexts again."
        checked={hasNewSecrets}
        onChange={(event) => setHasNewSecrets(event.currentTarget.checked)}
      />
      <CancelOr onCancel={onClose}>
        <Button
          color="red.9"
          loading={remove.isPending || isLoading}
          onClick={() =>
            remove.mutate({ signingKey: client.signing, approvedLists, hasNewSecrets }, { onSuccess: onClose })
          }
        >
          Remove
        </Button>
      </CancelOr>
    </Stack>
  )
}
