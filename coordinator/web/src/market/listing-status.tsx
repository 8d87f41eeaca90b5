import { Alert, Anchor, Button, Group, Stack, Text } from '@mantine/core'
import type { MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'
import { IconBuildingStore } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useWithdraw } from './market-queries.ts'

/** Shows which version is published, with a button to withdraw it. */
export function ListingStatus({ entry }: { readonly entry: MarketEntryDetails }) {
  const withdraw = useWithdraw(entry.id)
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconBuildingStore />}
      title={`Version ${entry.version} is in the market`}
    >
      <Stack gap="xs">
        {withdraw.error !== null && <ProblemAlert error={withdraw.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            Anyone can{' '}
            <Anchor inherit renderRoot={(props) => <Link to="/market/$id" params={{ id: entry.id }} {...props} />}>
              find it in the market
            </Anchor>{' '}
            and use it. If you withdraw it, existing users keep it.
          </Text>
          <Button
            size="xs"
            variant="default"
            loading={withdraw.isPending}
            onClick={() => withdraw.mutate(entry.version)}
          >
            Withdraw version {entry.version}
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}
