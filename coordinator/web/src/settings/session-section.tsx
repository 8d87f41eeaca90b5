import { Button, Group, Paper, Stack, Text, Title } from '@mantine/core'
import type { IdentityList } from '@muster/protocol/wire/providers.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { identitiesQuery, sessionsQuery } from '../api/queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { SessionList } from './session-list.tsx'

/** Browsers in which the account is signed in. */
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

/** Who signs in with a provider has her password there. */
function passwordAdvice(identities: IdentityList | undefined): string {
  if (identities === undefined || identities.hasPassword) return 'change your password'
  const names = identities.items.map(({ provider, issuer }) => provider?.title ?? issuer)
  return `change your password at ${names.join(' and ')}`
}
