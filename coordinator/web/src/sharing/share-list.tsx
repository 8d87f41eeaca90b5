import { Button, Group, Paper, Stack, Text } from '@mantine/core'
import type { Share } from '@muster/protocol/wire/accounts/sharing.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { formatRight } from './format-right.ts'
import type { Shareable, SharedKind } from './shared-kind.ts'
import { useUnshare } from './use-shares.ts'

interface ShareListProps {
  readonly kind: SharedKind
  readonly thing: Shareable
  readonly shares: readonly Share[]
}

/** Lists the users and groups with access, each with a button to revoke it. */
export function ShareList({ kind, thing, shares }: ShareListProps) {
  const unshare = useUnshare(kind, thing.id)
  return (
    <Stack gap="xs">
      {unshare.error !== null && <ProblemAlert error={unshare.error} />}
      <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Shared with">
        {shares.map((share) => (
          <Paper component="li" key={share.with} withBorder p="sm">
            <Group justify="space-between">
              <Stack gap={2} flex="1 1 200px" miw={0}>
                <Text className="breakable">
                  <b>{share.with}</b> can {formatRight(share.right)}
                </Text>
                <Text size="xs" c="dimmed" component="div">
                  Shared <AgeText at={share.sharedAt} />
                </Text>
              </Stack>
              <Button
                size="xs"
                variant="light"
                color="red"
                aria-label={`Stop sharing with ${share.with}`}
                loading={unshare.isPending && unshare.variables === share.with}
                onClick={() => unshare.mutate(share.with)}
              >
                Stop sharing
              </Button>
            </Group>
          </Paper>
        ))}
      </Stack>
    </Stack>
  )
}
