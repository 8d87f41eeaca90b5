import { Button, CopyButton, Group, Stack, Textarea } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { entryLink } from '@muster/contexts/market/entry-link.ts'
import type { MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'
import { IconFlag, IconLink, IconStar, IconStarFilled } from '@tabler/icons-react'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../api/api.ts'
import { sessionQuery } from '../api/queries.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Buttons to star, report and copy a link to a listing. Operators can also mark it as official. */
export function ListingActions({ entry }: { readonly entry: MarketEntryDetails }) {
  const { id, stars, isStarred, isOfficial } = entry
  const { data: session } = useQuery(sessionQuery)
  const client = useQueryClient()
  const onSuccess = () => client.invalidateQueries({ queryKey: ['market'] })
  const star = useMutation({ mutationFn: () => (!isStarred ? api.market.star(id) : api.market.unstar(id)), onSuccess })
  const setOfficial = useMutation({
    mutationFn: () => api.administration.moderate(id, { isOfficial: !isOfficial }),
    onSuccess,
  })
  return (
    <Stack gap="xs" align="flex-start">
      {star.error !== null && <ProblemAlert error={star.error} />}
      {setOfficial.error !== null && <ProblemAlert error={setOfficial.error} />}
      <Group gap="xs">
        <Button
          size="xs"
          variant="default"
          aria-pressed={isStarred}
          leftSection={isStarred ? <IconStarFilled size={14} /> : <IconStar size={14} />}
          loading={star.isPending}
          onClick={() => star.mutate()}
        >
          {stars === 1 ? '1 star' : `${stars} stars`}
        </Button>
        <Report id={id} />
        <CopyButton value={entryLink(window.location.origin, entry.owner, entry.name, {})}>
          {({ copied, copy }) => (
            <Button size="xs" variant="default" leftSection={<IconLink size={14} />} onClick={copy}>
              {copied ? 'Copied' : 'Copy link'}
            </Button>
          )}
        </CopyButton>
        {session?.isOperator === true && (
          <Button size="xs" variant="default" loading={setOfficial.isPending} onClick={() => setOfficial.mutate()}>
            {isOfficial ? 'Unmark as official' : 'Mark as official'}
          </Button>
        )}
      </Group>
    </Stack>
  )
}

function Report({ id }: { readonly id: string }) {
  const [isOpen, dialog] = useDisclosure(false)
  const [reason, setReason] = useState('')
  const report = useMutation({
    mutationFn: () => api.market.report(id, { reason: reason.trim() }),
    onSuccess: dialog.close,
  })
  const submit = () => {
    if (reason.trim() !== '') report.mutate()
  }
  return (
    <>
      <Button size="xs" variant="default" leftSection={<IconFlag size={14} />} onClick={dialog.open}>
        {report.isSuccess ? 'Reported' : 'Report…'}
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Report this listing">
        <Form onSubmit={submit}>
          {report.error !== null && <ProblemAlert error={report.error} />}
          <Textarea
            label="What is wrong with it?"
            description="This coordinator’s operators will see your report and your username."
            value={reason}
            maxLength={500}
            autosize
            minRows={3}
            onChange={(event) => setReason(event.currentTarget.value)}
            data-autofocus
          />
          <CancelOr onCancel={dialog.close}>
            <Button type="submit" loading={report.isPending} disabled={reason.trim() === ''}>
              Send report
            </Button>
          </CancelOr>
        </Form>
      </Dialog>
    </>
  )
}
