import { Autocomplete, Button, Group, NativeSelect, Stack, Text, Title } from '@mantine/core'
import { type Right, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { useQuery } from '@tanstack/react-query'
import { type ReactNode, useState } from 'react'
import { groupsQuery } from '../groups/group-queries.ts'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { RIGHT_CHOICES } from './format-right.ts'
import { ShareList } from './share-list.tsx'
import type { Shareable, SharedKind } from './shared-kind.ts'
import { useShare, useShares } from './use-shares.ts'

interface ShareSectionProps {
  readonly kind: SharedKind
  readonly thing: Shareable
  /** Additional notes or controls for this resource type. */
  readonly children?: ReactNode
}

/** Lets the owner view, add, change and revoke a resource's shares. */
export function ShareSection({ kind, thing, children }: ShareSectionProps) {
  const shares = useShares(kind, thing.id)
  return (
    <Stack maw={720}>
      <Title order={2}>Sharing</Title>
      {children}
      <ShareForm kind={kind} thing={thing} />
      <QueryView query={shares} what="access list">
        {(all) =>
          all.length === 0 ? (
            <Text c="dimmed">Not shared with anyone.</Text>
          ) : (
            <ShareList kind={kind} thing={thing} shares={all} />
          )
        }
      </QueryView>
    </Stack>
  )
}

function ShareForm({ kind, thing }: Pick<ShareSectionProps, 'kind' | 'thing'>) {
  const [name, setName] = useState('')
  const [right, setRight] = useState<Right>('use')
  const share = useShare(kind, thing.id)
  const { data: groups = { items: [], proven: [] } } = useQuery(groupsQuery)
  const target = name.trim()
  const submit = () => {
    if (target !== '') share.mutate({ with: target, right }, { onSuccess: () => setName('') })
  }
  return (
    <Form onSubmit={submit} gap="xs">
      {share.error !== null && <ProblemAlert error={share.error} />}
      <Group align="flex-end">
        <Autocomplete
          label="Username or group"
          data={[...groups.items.map(referenceOf), ...groups.proven]}
          limit={20}
          value={name}
          maxLength={400}
          autoCapitalize="none"
          spellCheck={false}
          onChange={setName}
          flex="2 1 200px"
        />
        <NativeSelect
          label="Permission"
          data={RIGHT_CHOICES.filter(({ value }) => kind.rights[value] !== undefined)}
          value={right}
          onChange={(event) =>
            setRight(RIGHT_CHOICES.find(({ value }) => value === event.currentTarget.value)?.value ?? 'use')
          }
          flex="1 1 160px"
        />
        <Button type="submit" loading={share.isPending} disabled={target === ''}>
          Share
        </Button>
      </Group>
      <Text size="sm" c="dimmed">
        {kind.rights[right]}
      </Text>
    </Form>
  )
}
