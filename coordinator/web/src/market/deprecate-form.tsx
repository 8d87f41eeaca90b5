import { Button, Group, Stack, Text, TextInput, Title } from '@mantine/core'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import { findEntry } from '@muster/contexts/context/find-entry.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { api } from '../api/api.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Form that lets the owner deprecate a listing and name a replacement. */
export function DeprecateForm({ entry }: { readonly entry: MarketEntryDetails }) {
  const { deprecation } = entry
  const [reason, setReason] = useState(deprecation?.reason ?? '')
  const [successor, setSuccessor] = useState(
    deprecation?.successor === undefined ? '' : referenceOf(deprecation.successor),
  )
  const [isUnknown, setUnknown] = useState(false)
  const client = useQueryClient()
  const change = useMutation({
    mutationFn: async (isDeprecated: boolean) => {
      if (!isDeprecated) return await api.market.endDeprecation(entry.id)
      const reference = successor.trim() === '' ? undefined : readContextName(successor.trim())
      const found = reference === undefined ? undefined : await findEntry(api, reference, {})
      setUnknown(successor.trim() !== '' && found === undefined)
      if (successor.trim() !== '' && found === undefined) return
      await api.market.deprecate(entry.id, {
        reason: reason.trim(),
        ...(found === undefined ? {} : { successor: found.id }),
      })
    },
    onSuccess: () =>
      Promise.all(['market', 'contexts', 'clusters'].map((kind) => client.invalidateQueries({ queryKey: [kind] }))),
  })
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (reason.trim() !== '') change.mutate(true)
  }
  return (
    <form onSubmit={submit}>
      <Stack gap="sm">
        <Title order={2}>Deprecation</Title>
        <Text size="sm">Show a deprecation notice to everyone who finds or uses this listing. It remains usable.</Text>
        {change.error !== null && <ProblemAlert error={change.error} />}
        <TextInput
          label="Reason"
          description="One sentence"
          value={reason}
          maxLength={200}
          onChange={(event) => setReason(event.currentTarget.value)}
        />
        <TextInput
          label="Replacement"
          description="OWNER/NAME of a market listing (optional)"
          value={successor}
          error={isUnknown ? 'No such listing in the market.' : undefined}
          onChange={(event) => setSuccessor(event.currentTarget.value)}
        />
        <Group>
          <Button type="submit" variant="default" loading={change.isPending} disabled={reason.trim() === ''}>
            {deprecation === undefined ? 'Deprecate' : 'Save'}
          </Button>
          {deprecation !== undefined && (
            <Button variant="default" disabled={change.isPending} onClick={() => change.mutate(false)}>
              Remove deprecation
            </Button>
          )}
        </Group>
      </Stack>
    </form>
  )
}
