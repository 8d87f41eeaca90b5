import { Badge, Button, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { ApiToken } from '@muster/protocol/wire/accounts/accounts.ts'
import { IconPlus } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { useRevokeToken } from '../api/account-mutations.ts'
import { tokensQuery } from '../api/queries.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { describeDay } from '../shell/time/format-time.ts'
import { NewTokenForm } from './new-token-form.tsx'

/** Section for the account's API tokens. */
export function TokenSection() {
  const tokens = useQuery(tokensQuery)
  const [isOpen, dialog] = useDisclosure(false)
  return (
    <Paper component="section" withBorder p="md" aria-label="API tokens">
      <Stack>
        <Group justify="space-between" align="flex-start">
          <Stack gap={2} flex="1 1 260px">
            <Title order={2}>API tokens</Title>
            <Text size="sm" c="dimmed">
              For scripts and the CLI. Each token is limited to its scopes and has an expiration date.
            </Text>
          </Stack>
          <Button leftSection={<IconPlus size={16} />} onClick={dialog.open}>
            New token
          </Button>
        </Group>
        <QueryView query={tokens} what="tokens">
          {(all) => (all.length === 0 ? <Text c="dimmed">You have no tokens.</Text> : <TokenList tokens={all} />)}
        </QueryView>
      </Stack>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="New API token">
        <NewTokenForm onClose={dialog.close} />
      </Dialog>
    </Paper>
  )
}

/** Lists tokens with their scopes and a revoke button. */
function TokenList({ tokens }: { readonly tokens: readonly ApiToken[] }) {
  const revoke = useRevokeToken()
  return (
    <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Tokens">
      {revoke.error !== null && <ProblemAlert error={revoke.error} />}
      {tokens.map((token) => (
        <Paper component="li" key={token.id} withBorder p="sm">
          <Group justify="space-between" align="flex-start">
            <Stack gap={4} flex="1 1 240px">
              <Text fw={600} className="breakable">
                {token.name}
              </Text>
              <Group gap={4}>
                {token.scopes.map((scope) => (
                  <Badge key={scope} size="sm" variant="light" color="gray" tt="none">
                    {scope}
                  </Badge>
                ))}
              </Group>
              <Text size="xs" c="dimmed" component="div">
                Created <AgeText at={token.createdAt} />,{' '}
                {token.lastUsedAt === undefined ? (
                  'never used'
                ) : (
                  <>
                    last used <AgeText at={token.lastUsedAt} />
                  </>
                )}
                , expires {describeDay(token.expiresAt)}
              </Text>
            </Stack>
            <Button
              size="xs"
              variant="light"
              color="red"
              aria-label={`Revoke ${token.name}`}
              loading={revoke.isPending && revoke.variables === token.id}
              onClick={() => revoke.mutate(token.id)}
            >
              Revoke
            </Button>
          </Group>
        </Paper>
      ))}
    </Stack>
  )
}
