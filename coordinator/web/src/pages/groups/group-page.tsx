import { Stack, Text } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { useQuery } from '@tanstack/react-query'
import { useParams } from '@tanstack/react-router'
import { sessionQuery } from '../../api/queries.ts'
import { groupsQuery } from '../../groups/group-queries.ts'
import { InvitationSection } from '../../groups/invitation-section.tsx'
import { LeaveOrDeleteGroup } from '../../groups/leave-or-delete-group.tsx'
import { MemberSection } from '../../groups/member-section.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/groups/$id` */
export function GroupPage() {
  const { id } = useParams({ from: '/signed-in/groups/$id' })
  const groups = useQuery(groupsQuery)
  const { data: session } = useQuery(sessionQuery)
  const group = groups.data?.items.find((one) => one.id === id)
  const login = session?.account.login ?? ''
  const isOwner = group?.owner === login
  return (
    <Page
      title={group === undefined ? 'Group' : referenceOf(group)}
      width={820}
      actions={group !== undefined && <LeaveOrDeleteGroup group={group} login={login} />}
    >
      <QueryView query={groups} what="group">
        {() =>
          group === undefined ? (
            <Text>You are not in this group, or it was deleted.</Text>
          ) : (
            <Stack gap="lg">
              {isOwner && <InvitationSection group={group} />}
              <MemberSection group={group} isOwner={isOwner} />
            </Stack>
          )
        }
      </QueryView>
    </Page>
  )
}
