import { Alert, Button, Checkbox, Code, Group, List, Stack, Text } from '@mantine/core'
import { formatRemovalEffects } from '@muster/clusters/devices/open-steps.ts'
import type { Suspect } from '@muster/clusters/devices/suspects.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { useState } from 'react'
import { type Owner, useRemovalPlan, type useRemoveClient } from '../orders/owner-query.ts'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

type Removal = ReturnType<typeof useRemoveClient>

interface RemoveClientProps {
  readonly owner: Owner
  readonly client: Client
  readonly remove: Removal
  readonly onClose: () => void
}

/** Shows the plan for removing a client, and lets the owner say whom she recognizes. */
export function RemoveClient({ owner, client, remove, onClose }: RemoveClientProps) {
  const { data, error, isLoading } = useRemovalPlan(owner, client)
  const [kept, setKept] = useState<string[]>([])
  const suspects = data?.plan.suspects ?? []
  const dropped = suspects.length - kept.length
  return (
    <Stack>
      {error !== null && <ProblemAlert error={error} title="Could not check what it has signed" />}
      {remove.error !== null && <ProblemAlert error={remove.error} />}
      <Text size="sm">Its key is {client.signing.slice(0, 8)}. Muster assumes that it was stolen.</Text>
      {data !== undefined && (
        <List size="sm" spacing={4} pr="md">
          {formatRemovalEffects(data.plan, data.gateways).map((effect) => (
            <List.Item key={effect}>{effect}</List.Item>
          ))}
        </List>
      )}
      {data !== undefined && data.gateways.length > 0 && (
        <Alert color="orange" variant="light">
          Only the CLI can lock it out of a gateway. Afterward, run <Code>muster device remove</Code> on your computer.
        </Alert>
      )}
      {suspects.length > 0 && <Suspects suspects={suspects} kept={kept} onChange={setKept} />}
      <CancelOr onCancel={onClose}>
        <Button
          color="red.9"
          loading={remove.isPending || isLoading}
          disabled={data === undefined}
          onClick={() => data && remove.mutate({ plan: data.plan, kept: new Set(kept) }, { onSuccess: onClose })}
        >
          {dropped === 0 ? 'Remove' : `Remove it and ${dropped} more`}
        </Button>
      </CancelOr>
    </Stack>
  )
}

interface SuspectsProps {
  readonly suspects: readonly Suspect[]
  readonly kept: string[]
  readonly onChange: (kept: string[]) => void
}

function Suspects({ suspects, kept, onChange }: SuspectsProps) {
  return (
    <Stack gap="xs">
      <Checkbox.Group
        label="It could have added any of these. Which do you recognize?"
        description="The others lose their access. A removed user’s jobs are canceled; the files stay."
        value={kept}
        onChange={onChange}
      >
        <Stack gap="xs" mt="xs">
          {suspects.map(({ id, name, description, since }) => (
            <Checkbox
              key={id}
              value={id}
              label={name}
              description={since === undefined ? description : `${description}, since ${formatTime(since)}`}
              className="breakable"
            />
          ))}
        </Stack>
      </Checkbox.Group>
      <Group>
        <Button size="xs" variant="default" onClick={() => onChange(suspects.map(({ id }) => id))}>
          I recognize all of them
        </Button>
      </Group>
    </Stack>
  )
}

/** Shows a removal that is not finished, and what the last one has left open. */
export function RemovalOutcome({ owner, remove }: { readonly owner: Owner; readonly remove: Removal }) {
  const { removal } = owner.client.keyring()
  const isUnfinished = removal?.isFinished === false && !remove.isPending
  return (
    <Stack gap="xs" role="status">
      {isUnfinished && (
        <Alert color="red" variant="light" title={`The removal of ${removal.names.join(', ')} is not finished`}>
          <Text size="sm">
            It can sign nothing, but it may still get into your gateways or know secrets. To finish, run{' '}
            <Code>muster device remove</Code> on your computer.
          </Text>
          {remove.data?.needsCli !== true && (
            <Button size="xs" variant="default" mt="xs" onClick={() => remove.mutate(undefined)}>
              Try again here
            </Button>
          )}
        </Alert>
      )}
      {remove.data !== undefined && (
        <Alert color="blue" variant="light" title="The device is removed. Still open:">
          <List size="sm" spacing={4} pr="md">
            {remove.data.open.map((step) => (
              <List.Item key={step}>{step}</List.Item>
            ))}
          </List>
        </Alert>
      )}
    </Stack>
  )
}
