import { Button, Paper, Group as Row, Stack, Text, Title } from '@mantine/core'
import type { Group } from '@muster/protocol/wire/accounts/groups.ts'
import { useQuery } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { membersQuery, useGroupChange } from './group-queries.ts'

interface MemberSectionProps {
  readonly group: Group
  readonly isOwner: boolean
}

/** Lists a group's members. The owner can remove the others. */
export function MemberSection({ group, isOwner }: MemberSectionProps) {
  const members = useQuery(membersQuery(group.id))
  const remove = useGroupChange((login: string) => api.groups.removeMember(group.id, login))
  return (
    <Stack gap="xs" component="section" aria-labelledby="members">
      <Title order={2} id="members">
        Members
      </Title>
      {remove.error !== null && <ProblemAlert error={remove.error} />}
      <QueryView query={members} what="members">
        {(all) => (
          <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-labelledby="members">
            {all.map(({ login, joinedAt }) => (
              <Paper component="li" key={login} withBorder p="sm">
                <Row justify="space-between">
                  <Text component="div" className="breakable">
                    <b>{login}</b>{' '}
                    <Text span size="xs" c="dimmed">
                      {login === group.owner && 'owner, '}joined <AgeText at={joinedAt} />
                    </Text>
                  </Text>
                  {isOwner && login !== group.owner && (
                    <Button
                      size="xs"
                      variant="light"
                      color="red"
                      aria-label={`Remove ${login}`}
                      loading={remove.isPending && remove.variables === login}
                      onClick={() => remove.mutate(login)}
                    >
                      Remove
                    </Button>
                  )}
                </Row>
              </Paper>
            ))}
          </Stack>
        )}
      </QueryView>
    </Stack>
  )
}
