import { Badge, Button, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import type { SessionInfo } from '@muster/protocol/wire/accounts/accounts.ts'
import type { IdentityList } from '@muster/protocol/wire/accounts/providers.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useEndSession } from '../api/account-mutations.ts'
import { identitiesQuery, sessionsQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { describeTime } from '../shell/time/format-time.ts'

/** Section for the account's browser sessions. */
export function SessionSection() {
  const sessions = useQuery(sessionsQuery)
  const { data: identities } = useQuery(identitiesQuery)
  return (
    <Paper component="section" withBorder p="md" aria-label="Signed-in browsers">
      <Stack>
        <Stack gap={2}>
          <Title order={2}>Signed-in browsers</Title>
          <Text size="sm" c="dimmed">
            End any session you don’t recognize, then {passwordAdvice(identities)}.
          </Text>
        </Stack>
        <QueryView query={sessions} what="sessions">
          {(all) => <SessionList sessions={all} />}
        </QueryView>
        <Group>
          <Button size="xs" variant="default" renderRoot={(props) => <Link to="/device" {...props} />}>
            Sign in another device
          </Button>
        </Group>
      </Stack>
    </Paper>
  )
}

/** Users who sign in through a provider must change their password there. */
function passwordAdvice(identities: IdentityList | undefined): string {
  if (identities === undefined || identities.hasPassword) return 'change your password'
  if (identities.items.length === 0) return 'review your linked devices'
  const names = identities.items.map(({ provider, issuer }) => provider?.title ?? issuer)
  return `change your password at ${names.join(' and ')}`
}

/** Lists the sessions, with a button to end each of the others. */
function SessionList({ sessions }: { readonly sessions: readonly SessionInfo[] }) {
  const end = useEndSession()
  return (
    <Stack gap="xs">
      {end.error !== null && <ProblemAlert error={end.error} />}
      <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Sessions">
        {sessions.map((session) => (
          <Paper component="li" key={session.id} withBorder p="sm">
            <Group justify="space-between" align="flex-start">
              <Stack gap={4} flex="1 1 240px">
                <Group gap="xs">
                  <Text fw={600} className="breakable" title={session.userAgent}>
                    {browserName(session.userAgent)}
                  </Text>
                  {session.isCurrent && (
                    <Badge size="sm" variant="light" tt="none">
                      this browser
                    </Badge>
                  )}
                </Group>
                <Text size="xs" c="dimmed" component="div">
                  Signed in <AgeText at={session.createdAt} />, last active <AgeText at={session.lastUsedAt} />, expires{' '}
                  {describeTime(session.expiresAt)} if inactive
                </Text>
              </Stack>
              {!session.isCurrent && (
                <Button
                  size="xs"
                  variant="light"
                  color="red"
                  aria-label={`End session: ${browserName(session.userAgent)}`}
                  loading={end.isPending && end.variables === session.id}
                  onClick={() => end.mutate(session.id)}
                >
                  End session
                </Button>
              )}
            </Group>
          </Paper>
        ))}
      </Stack>
      <Text size="sm" role="status">
        {end.isSuccess && 'Session ended.'}
      </Text>
    </Stack>
  )
}
