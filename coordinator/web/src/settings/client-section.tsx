import { Paper, Stack, Text, Title } from '@mantine/core'
import { useOwner } from '../orders/owner-query.ts'
import { QueryView } from '../shell/query-view.tsx'
import { AdmitClient } from './admit-client.tsx'
import { ClientList } from './client-list.tsx'
import { OwnLink } from './own-link.tsx'

/** Browsers and command lines whose orders the account's machines obey. */
export function ClientSection() {
  const owner = useOwner()
  return (
    <Paper component="section" withBorder p="md" aria-label="Who can change your machines" id="clients">
      <Stack>
        <Stack gap={2}>
          <Title order={2}>Who can change your machines</Title>
          <Text size="sm" c="dimmed">
            Machines accept changes only from browsers and CLIs that have one of these keys. A password alone is not
            enough.
          </Text>
        </Stack>
        <QueryView query={owner} what="list">
          {(self) =>
            self.isKnown ? (
              <>
                <AdmitClient owner={self} />
                <ClientList owner={self} />
              </>
            ) : (
              <OwnLink owner={self} />
            )
          }
        </QueryView>
      </Stack>
    </Paper>
  )
}
