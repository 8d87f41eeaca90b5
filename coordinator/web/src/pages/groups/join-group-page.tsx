import { Button, Paper, Stack, Text } from '@mantine/core'
import type { Group } from '@muster/protocol/wire/accounts/groups.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { useQuery } from '@tanstack/react-query'
import { useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api } from '../../api/api.ts'
import { invitedQuery, useGroupChange } from '../../groups/group-queries.ts'
import { forgetLinkedInvitation, linkedInvitation } from '../../groups/linked-invitation.ts'
import { Page } from '../../shell/page.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/groups/join`, with the invitation token in the URL fragment. */
export function JoinGroupPage() {
  const [token] = useState(linkedInvitation)
  return (
    <Page title="Join a group" width={620}>
      {token === '' ? (
        <Text>Open the complete invitation link. If it does not work, ask for a new one.</Text>
      ) : (
        <Invited token={token} />
      )}
    </Page>
  )
}

function Invited({ token }: { readonly token: string }) {
  const group = useQuery(invitedQuery(token))
  return (
    <QueryView query={group} what="invitation">
      {(found) => <JoinForm group={found} token={token} />}
    </QueryView>
  )
}

function JoinForm({ group, token }: { readonly group: Group; readonly token: string }) {
  const navigate = useNavigate()
  const join = useGroupChange(() => api.groups.join({ token }))
  const done = ({ id }: Group) => {
    forgetLinkedInvitation()
    void navigate({ to: '/groups/$id', params: { id } })
  }
  return (
    <Paper withBorder p="xl">
      <Stack align="flex-start">
        {join.error !== null && <ProblemAlert error={join.error} />}
        <Text>
          <b>{group.owner}</b> invited you to the group <b className="breakable">{referenceOf(group)}</b>.
        </Text>
        <Text size="sm" c="dimmed">
          You get access to everything shared with the group. Other members can see your username. You can leave at any
          time.
        </Text>
        <Button loading={join.isPending} onClick={() => join.mutate(undefined, { onSuccess: done })}>
          Join
        </Button>
      </Stack>
    </Paper>
  )
}
